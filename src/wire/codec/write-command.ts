import type { Identity, KvCommand, SessionMark } from "./kv-command.ts";
import type { PutCommand } from "./put-command.ts";

/**
 * A write to the key-value store: a basic write or a `KvCommand`. Its encoding,
 * `d_engine.client.WriteCommand`, is used both in client requests and in log entries.
 */
export type WriteCommand = ContractCommand | (KvCommand & Marks);

/** The basic writes defined by the upstream protocol. */
export type ContractCommand = (PutCommand | DeleteCommand | CompareAndSwapCommand) & Marks;

/** Optional metadata that any write may carry. Most writes have none. */
export interface Marks {
  /** Cluster time in milliseconds. Only the leader may set it. */
  readonly stampMs?: number;
  /** Makes the write safe to retry. */
  readonly mark?: SessionMark;
  /** The user making the write. Only the leader may set it. */
  readonly identity?: Identity;
}

/** A decoded command. `none` means the operation is missing or unknown; callers reject it. */
export type DecodedWriteCommand = WriteCommand | NoCommand;

export interface DeleteCommand {
  readonly kind: "delete";
  readonly key: Uint8Array;
}

export interface CompareAndSwapCommand {
  readonly kind: "compareAndSwap";
  readonly key: Uint8Array;
  /** `undefined` requires the key to be missing, which is different from having an empty value. */
  readonly expected: Uint8Array | undefined;
  readonly value: Uint8Array;
}

export interface NoCommand {
  readonly kind: "none";
}
