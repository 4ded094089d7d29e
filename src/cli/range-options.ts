import { type Command, Option } from "commander";
import type { RangeShape } from "../client/api/kv/range.ts";
import { readCount } from "./numbers.ts";

/** Flags that control the size, order and content of a range read. */
export interface RangeShapeOptions {
  readonly limit?: number;
  readonly order?: "ascending" | "descending";
  readonly keysOnly?: boolean;
  readonly countOnly?: boolean;
}

export function addRangeShapeOptions(command: Command): Command {
  return command
    .addOption(new Option("--limit <n>", "maximum number of keys").argParser(readCount))
    .addOption(
      new Option("--order <order>", "sort order of the keys").choices(["ascending", "descending"]),
    )
    .addOption(new Option("--keys-only", "print only the keys").conflicts("countOnly"))
    .addOption(new Option("--count-only", "print only the number of keys").conflicts("limit"));
}

/** Converts the flags to range options, omitting those that are not set. */
export function rangeShapeOf(options: RangeShapeOptions): RangeShape {
  const { limit, order, keysOnly = false, countOnly = false } = options;
  return {
    keysOnly,
    countOnly,
    ...(limit === undefined ? {} : { limit }),
    ...(order === undefined ? {} : { order }),
  };
}
