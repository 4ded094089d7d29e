import { isEngineError } from "../../base/errors.ts";
import { sleep } from "../../base/timing/sleep.ts";
import type { KeyRecord } from "../../client/api/watch-types.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { isPassing } from "../internal/passing-errors.ts";
import { retryBackoff } from "../internal/retry-backoff.ts";
import { portsOf } from "../recipe-ports.ts";

/**
 * Yields the record of `key`, or `undefined` if there is none, and then again after each change. If
 * the history has been compacted, it continues with the current record. Ends when the client closes.
 */
export async function* followKey(
  client: CoordinationClient,
  key: string,
  signal: AbortSignal,
): AsyncGenerator<KeyRecord | undefined, undefined> {
  const { clock } = portsOf(client);
  const backoff = retryBackoff(clock);
  /** The `modRevision` of the last record yielded, or 0 for a missing one. */
  let shown: number | undefined;
  for (;;) {
    try {
      const { entries, revision } = await client.range(key, {
        consistency: "linearizable",
        signal,
      });
      if (shown !== (entries[0]?.modRevision ?? 0)) {
        shown = entries[0]?.modRevision ?? 0;
        yield entries[0];
      }
      for await (const { events } of client.watch(key, { fromRevision: revision + 1, signal })) {
        backoff.reset();
        for (const event of events) {
          signal.throwIfAborted();
          const record = event.kind === "put" ? event.record : undefined;
          shown = record?.modRevision ?? 0;
          yield record;
        }
      }
      return;
    } catch (error) {
      // The first read fails like a `get`, so that a request does not hang while the store is down.
      if (shown === undefined || signal.aborted) throw error;
      if (isEngineError(error, "CLOSED")) return;
      if (!isEngineError(error, "COMPACTED") && !isPassing(error)) throw error;
    }
    await sleep(clock, backoff.nextMs(), { signal });
  }
}
