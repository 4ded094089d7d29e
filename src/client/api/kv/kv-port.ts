import type {
  CommandResult,
  KvCommand,
  KvQuery,
  KvQueryResult,
} from "../../../wire/codec/kv-command.ts";
import type { CallOptions, ReadOptions } from "../client-types.ts";

/** The outcome of a command. @internal */
export interface KvOutcome {
  readonly succeeded: boolean;
  /** The store revision after the command. */
  readonly revision: number;
  /** The command-specific result, if any. */
  readonly detail: CommandResult | undefined;
}

/** The outcome of a write of any kind. @internal */
export interface KvWriteOutcome extends KvOutcome {
  /** Whether the key of a single-key write existed before. */
  readonly existed: boolean;
  /** The encoded size of `detail`, if it came over a connection. */
  readonly detailBytes?: number;
}

/** Holds the address that was chosen for the first of several writes. @internal */
export interface AddressPin {
  address?: string;
}

/** Hints from a recipe to the backend about a write. A backend may ignore any of it. @internal */
export interface WriteOptions extends CallOptions {
  /** The caller repeats the write safely by itself, so it needs no exactly-once session. */
  readonly isRepeatable?: boolean;
  /**
   * Marks the delete that releases a lock. A lone node may call this before the delete is durable, once
   * the key is known to exist and every later request is behind the delete. The write still settles
   * only when it is durable.
   */
  readonly onOrdered?: () => void;
  /** For `carry` and `query`: the node may hold the call for long, so a late response is not a sign of trouble. */
  readonly mayBeHeld?: boolean;
  /** The node lets the write pass no earlier one of the same caller that has this option. */
  readonly keepsOrder?: boolean;
  /** The write has no place in that order, so it may be sent again after a later one has taken effect. */
  readonly mayBePassed?: boolean;
  /** The write gets one attempt, because the caller retries its writes in order. */
  readonly sendsOnce?: boolean;
  /** With `sendsOnce`: a remote client sends all writes that share this to the same node. */
  readonly pin?: AddressPin;
  /** `timeoutMs` is what is left of a default timeout, which a pause may still extend. */
  readonly isDefaultTimeout?: boolean;
}

/** The low-level command and query interface that the typed operations are built on. @internal */
export interface KvPort {
  /** See `Clock.dateShiftMs`. */
  readonly dateShiftMs?: number;
  /** Executes a command as a write. It is encoded before the call returns, so the caller may then reuse its bytes. */
  execute(command: KvCommand, options?: WriteOptions): Promise<KvOutcome>;
  /** Runs a query on one node. Byte arrays in the result may be views into the response. */
  query(query: KvQuery, options?: ReadOptions): Promise<KvQueryResult>;
}

/** The interface that sessions use to send encoded writes. */
export interface WritePort {
  /**
   * Executes an encoded `WriteCommand`, retrying only attempts that definitely had no effect. The
   * bytes must not be modified afterwards.
   */
  carry(command: Uint8Array, options?: WriteOptions): Promise<KvWriteOutcome>;
}

/** Lets a recipe give a write its place among the program's writes (rule: write-order). @internal */
export interface WriteOrder {
  /**
   * Has `flush` called before the next write, so that a batch can reserve its place. There is only one such
   * function, and replacing it calls it.
   */
  beforeNextWrite(flush: (() => void) | undefined): void;
  /** Takes the next place. Later writes wait until the caller has used or canceled it. */
  reserve(): ReservedWrite;
}

/** The place of one write, which is applied exactly once. @internal */
export interface ReservedWrite {
  carry(command: Uint8Array): Promise<KvWriteOutcome>;
  /** Does nothing after `carry`. */
  cancel(): void;
}
