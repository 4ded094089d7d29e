import { type Command, Option } from "commander";
import { EngineError } from "../base/errors.ts";
import type { KeySelection } from "../client/api/key-selection.ts";

/** Options that widen a command's key argument to a prefix or range. */
export interface KeyOptions {
  readonly prefix?: boolean;
  readonly rangeEnd?: string;
}

export function addKeyOptions(command: Command): Command {
  return command
    .addOption(
      new Option("--prefix", 'all keys that start with KEY; "" means all keys').conflicts(
        "rangeEnd",
      ),
    )
    .option("--range-end <key>", "all keys from KEY up to, but not including, this key");
}

/** Whether the options select a prefix or range rather than a single key. */
export function isRange({ prefix, rangeEnd }: KeyOptions): boolean {
  return prefix === true || rangeEnd !== undefined;
}

/** @throws EngineError `INVALID_REQUEST` if the range is empty */
export function selectionOf(key: string, { prefix, rangeEnd }: KeyOptions): KeySelection {
  if (prefix) return { prefix: key };
  if (rangeEnd === undefined) return key;
  if (Buffer.compare(Buffer.from(key), Buffer.from(rangeEnd)) < 0) {
    return { start: key, end: rangeEnd };
  }
  throw new EngineError(
    "INVALID_REQUEST",
    `--range-end ${JSON.stringify(rangeEnd)} must be greater than ${JSON.stringify(key)}`,
  );
}
