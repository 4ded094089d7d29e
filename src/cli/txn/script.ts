import { EngineError, isEngineError } from "../../base/errors.ts";
import type { TxnCondition, TxnStep } from "../../client/api/kv/txn-steps.ts";

/** A condition or step of a transaction, with its line number in the script. */
export type ScriptPart = { readonly line: number } & (
  | { readonly part: "if"; readonly condition: TxnCondition }
  | { readonly part: "then" | "else"; readonly step: TxnStep }
);

/** Creates an error that names a line of the script. */
export function scriptError(line: number, what: string, cause?: unknown): EngineError {
  const options = cause === undefined ? {} : { cause };
  return new EngineError("INVALID_REQUEST", `line ${line}: ${what}`, options);
}

/** Runs `work` and prefixes any `EngineError` with the line number. */
export function inLine<Result>(line: number, work: () => Result): Result {
  try {
    return work();
  } catch (error) {
    if (!isEngineError(error) || error.message.startsWith("line ")) throw error;
    throw scriptError(line, error.message, error);
  }
}
