import type { Compare, CompareResult, CompareTarget } from "../../wire/codec/kv-command.ts";
import type { Compare as GivenCompare } from "../../wire/proto/etcd.ts";
import { spanOf } from "./spans.ts";

/** Compare targets, indexed by enum value, each with the request field that holds its operand. */
const targets: readonly (readonly [CompareTarget, GivenCompare["targetUnion"]["case"]])[] = [
  ["version", "version"],
  ["createRevision", "createRevision"],
  ["modRevision", "modRevision"],
  ["value", "value"],
  ["lease", "lease"],
];
const results: readonly CompareResult[] = ["equal", "greater", "less", "notEqual"];

/**
 * Converts an etcd compare to a native one. Native numbers range from 0 to 2^53 - 1, except for
 * client lease IDs. A compare with an out-of-range number or an unknown enum value becomes a
 * constant true or false.
 */
export function compareOf(given: GivenCompare): Compare {
  const { key, rangeEnd } = spanOf(given);
  const { targetUnion: union } = given;
  const result = results[given.result];
  const [target, member] = targets[given.target] ?? [];
  // etcd lets an unknown result hold, except that a compare of values fails if there is no key.
  if (result === undefined && target === "value") {
    return { key, rangeEnd, target: "version", result: "greater", number: 0, value: noBytes };
  }
  if (result === undefined) return constant({ key, rangeEnd }, true);
  if (target === undefined) return constant({ key, rangeEnd }, result === "equal");
  const same = { target, result, key, rangeEnd };
  if (target === "value") {
    return { ...same, number: 0, value: union.case === "value" ? union.value : noBytes };
  }
  const number = union.case === member && typeof union.value === "bigint" ? union.value : 0n;
  if (target === "lease") return { ...same, number: 0, value: noBytes, alias: number };
  if (number < 0n)
    return constant({ key, rangeEnd }, result === "greater" || result === "notEqual");
  if (number >= numberMax) {
    return constant({ key, rangeEnd }, result === "less" || result === "notEqual");
  }
  return { ...same, number: Number(number), value: noBytes };
}

/** Builds a compare with a fixed result. It keeps the range, which still needs read permission. */
function constant(span: Pick<Compare, "key" | "rangeEnd">, holds: boolean): Compare {
  const result = holds ? "notEqual" : "equal";
  return { ...span, target: "version", result, number: Number(numberMax), value: noBytes };
}

/** No key can reach this version. */
const numberMax = BigInt(Number.MAX_SAFE_INTEGER);
const noBytes = new Uint8Array(0);
