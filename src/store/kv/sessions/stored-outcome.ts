import { exchangeResultIn } from "../../../wire/codec/exchange.ts";
import { decodeCommandResult } from "../../../wire/codec/kv-result-decoder.ts";
import { keepCommandResult } from "../../../wire/codec/kv-result-encoder.ts";
import { withoutValues } from "../exchange/apply-exchange.ts";
import type { WriteOutcome, WriteRefusal } from "../write-outcome.ts";

/** An outcome stored for retries. `detail` stays encoded, so that its memory use is known. */
export interface StoredOutcome {
  readonly succeeded: boolean;
  readonly revision: number;
  readonly existed: boolean;
  /** An encoded `CommandResult`; empty if there is none. */
  readonly detail: Uint8Array;
  readonly refusal: WriteRefusal | undefined;
}

export function storeOutcome(outcome: WriteOutcome): StoredOutcome {
  const { succeeded, revision, existed, detail, refusal } = outcome;
  const exchanged = exchangeResultIn(detail);
  const kept = exchanged === undefined ? detail : withoutValues(exchanged);
  const encoded = kept === undefined ? noBytes : keepCommandResult(kept);
  return { succeeded, revision, existed, detail: encoded, refusal };
}

/** Decodes a stored outcome to a value equal to the original. */
export function recallOutcome(stored: StoredOutcome): WriteOutcome {
  const { succeeded, revision, existed, detail, refusal } = stored;
  return {
    succeeded,
    revision,
    existed,
    ...(detail.length > 0 && { detail: decodeCommandResult(detail) }),
    ...(refusal !== undefined && { refusal }),
  };
}

/** Returns an outcome's size for the purpose of the session limits. */
export function outcomeBytes({ detail, refusal }: StoredOutcome): number {
  return outcomeAllowance + detail.length + (refusal?.message.length ?? 0);
}

/** Overhead of the objects and the tree entry. */
const outcomeAllowance = 256;
const noBytes = new Uint8Array(0);
