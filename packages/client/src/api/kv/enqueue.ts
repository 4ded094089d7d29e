import {
  decodeWriteCommand,
  type Enqueue,
  encodeEnqueue,
  Slab,
  type TxnCommand,
} from "@d-engine/codec";
import { EngineError } from "@d-engine/core";
import type { KvOutcome } from "./kv-port.js";

/** The revision that created a queue's new key, and the number of keys in the queue. @internal */
export interface Enqueued {
  readonly revision: number;
  readonly count: number;
}

export function enqueued({ revision, detail }: KvOutcome): Enqueued | undefined {
  if (detail?.kind === "txn" && !detail.succeeded) return undefined;
  const counted = detail?.kind === "txn" ? detail.results[1] : undefined;
  if (counted?.kind === "range") return { revision, count: counted.count };
  throw new EngineError("INVALID_RESPONSE", "transaction response has no count", {
    outcome: "unknown",
  });
}

/** Returns the transaction as a command, for clients that do not send bytes. */
export function enqueueCommand(entry: Enqueue): TxnCommand {
  return decodeWriteCommand(encodeEnqueue(new Slab(0), entry)) as TxnCommand;
}
