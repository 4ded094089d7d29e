import type { EngineErrorCode } from "../../base/errors.ts";
import type { CommandResult } from "../../wire/codec/kv-command.ts";

/** The result of applying a command, returned to its proposer. Identical on every replica. */
export interface WriteOutcome {
  /** False for a failed compare-and-swap, a transaction whose compares failed, or a refusal. */
  readonly succeeded: boolean;
  /** The store revision after the command. It is a new revision if the command changed anything. */
  readonly revision: number;
  /** Whether the key existed before the command. */
  readonly existed: boolean;
  /** Additional results of a `d_engine.kv.v1` command. */
  readonly detail?: CommandResult;
  /** Set if the command was rejected at apply time and changed nothing. */
  readonly refusal?: WriteRefusal;
}

/**
 * Why a command was rejected. The caller receives it as an `EngineError`.
 *
 * Sessions store the message of an apply-time refusal in the replicated state, where its length
 * counts toward their size limits. After a rewording, members that run different versions could
 * disagree on whether a session is full (rule: stable-outcomes).
 */
export interface WriteRefusal {
  readonly code: EngineErrorCode;
  readonly message: string;
}
