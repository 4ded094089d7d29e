import { EngineError } from "../../base/errors.ts";
import { Maintenance } from "../../wire/proto/etcd.ts";
import type { EtcdClient } from "./etcd-client.ts";
import { failureOf } from "./revision-feed.ts";

/**
 * Streams a snapshot from a running etcd.
 *
 * @throws EngineError `CLOSED` if `signal` aborts, and the same errors as `EtcdClient.ask`
 */
export async function* snapshotPieces(
  etcd: EtcdClient,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void> {
  const messages = await etcd.open(Maintenance.method.snapshot);
  const onAbort = (): void => messages.cancel();
  signal.addEventListener("abort", onAbort, { once: true });
  try {
    messages.send({});
    for (;;) {
      const event = await messages.next();
      if (signal.aborted)
        throw new EngineError("CLOSED", "stopped before the copy of etcd was complete");
      if (event.kind === "received") yield event.message.blob;
      else if (event.failure.kind === "aborted") return;
      else throw failureOf(event.failure);
    }
  } finally {
    signal.removeEventListener("abort", onAbort);
    messages.cancel();
  }
}
