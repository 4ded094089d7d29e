import { EngineError } from "../../../base/errors.ts";
import { type Enqueue, encodeEnqueue } from "../../../wire/codec/enqueue-encoder.ts";
import type { TxnCommand } from "../../../wire/codec/kv-command.ts";
import { decodeWriteCommand } from "../../../wire/codec/write-command-decoder.ts";
import { encodeDelete } from "../../../wire/codec/write-command-encoder.ts";
import { keyArgument } from "../argument-bytes.ts";
import type { CallOptions } from "../client-types.ts";
import type { AbstractKvClient } from "./abstract-kv-client.ts";
import { commandSlab, EncodingClient, existed } from "./encoding-client.ts";
import type { KvOutcome, WriteOptions } from "./kv-port.ts";

/** The revision that created a queue's new key, and the number of keys in the queue. @internal */
export interface Enqueued {
  readonly revision: number;
  readonly count: number;
}

/**
 * Runs the transaction that joins a queue. Resolves to `undefined` if it did nothing. The caller must
 * handle an unknown outcome.
 * @internal
 */
export function enqueue(
  client: AbstractKvClient,
  entry: Enqueue,
  signal: AbortSignal,
): Promise<Enqueued | undefined> {
  const command = encodeEnqueue(commandSlab, entry);
  if (client instanceof EncodingClient) {
    return client.write(command, enqueued, { signal, isRepeatable: true });
  }
  return client.execute(decodeWriteCommand(command) as TxnCommand, { signal }).then(enqueued);
}

/**
 * Deletes a queue's key, and resolves to whether it existed. The caller must handle an unknown
 * outcome. See `WriteOptions.onOrdered`.
 * @internal
 */
export function dequeue(
  client: Pick<AbstractKvClient, "delete">,
  key: string,
  bounds: CallOptions,
  onOrdered: () => void,
): Promise<boolean> {
  if (!(client instanceof EncodingClient)) return client.delete(key, bounds);
  const command = encodeDelete(commandSlab, keyArgument.of(key, "key"));
  // A spread that adds fields would take as long as the rest of this call.
  const { timeoutMs, signal } = bounds;
  const options = { timeoutMs, signal, isRepeatable: true, onOrdered };
  return client.write(command, existed, options as WriteOptions);
}

function enqueued({ revision, detail }: KvOutcome): Enqueued | undefined {
  if (detail?.kind === "txn" && !detail.succeeded) return undefined;
  const counted = detail?.kind === "txn" ? detail.results[1] : undefined;
  if (counted?.kind === "range") return { revision, count: counted.count };
  throw new EngineError("INVALID_RESPONSE", "transaction response has no count", {
    outcome: "unknown",
  });
}
