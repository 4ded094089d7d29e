import { decodeWriteCommand, type Enqueue, encodeEnqueue, type TxnCommand } from "@d-engine/codec";
import { EngineError } from "@d-engine/core";
import type { CallOptions } from "../client-types.js";
import type { AbstractKvClient } from "./abstract-kv-client.js";
import { commandSlab, EncodingClient } from "./encoding-client.js";
import type { KvOutcome } from "./kv-port.js";

/** The revision that created a queue's new key, and the number of keys in the queue. @internal */
export interface Enqueued {
  readonly revision: number;
  readonly count: number;
}

/** Runs the transaction that joins a queue. Resolves to `undefined` if it did nothing. @internal */
export function enqueue(
  client: AbstractKvClient,
  entry: Enqueue,
  options?: CallOptions,
): Promise<Enqueued | undefined> {
  const command = encodeEnqueue(commandSlab, entry);
  if (client instanceof EncodingClient) return client.write(command, enqueued, options);
  return client.execute(decodeWriteCommand(command) as TxnCommand, options).then(enqueued);
}

function enqueued({ revision, detail }: KvOutcome): Enqueued | undefined {
  if (detail?.kind === "txn" && !detail.succeeded) return undefined;
  const counted = detail?.kind === "txn" ? detail.results[1] : undefined;
  if (counted?.kind === "range") return { revision, count: counted.count };
  throw new EngineError("INVALID_RESPONSE", "transaction response has no count", {
    outcome: "unknown",
  });
}
