import {
  aboveEveryByte,
  type KeyRange,
  lowestByte,
  prefixRange,
  RECIPES_ROOT,
} from "../prefix-range.ts";
import { valueBytes } from "../records/record.ts";
import type { RecordReader, RecordVisitor } from "../records/record-reader.ts";
import { shownKey } from "../shown-key.ts";
import { KEY_OVERHEAD_BYTES } from "./store-memory.ts";

/** Limits on the work, which stays within about 20 ms. */
const groupsMax = 4_000;
const samplesMax = 32_000;
const samplesPerGroup = { min: 4, max: 2_000 };
const shownMax = 3;

/**
 * Matches the prefix that is reported for a key: a recipe's name, the first segment, or else the
 * first byte. A recipe's keys are sampled by the segment after that, because their sizes differ.
 */
const groupPattern = /^(_coordination\/[^/]*\/[^/]*\/)(?:[^/]*\/)?|^[^/:]{0,64}[/:]/;
const bullmqRoot = `${RECIPES_ROOT}bullmq/`;

/**
 * Names the key prefixes that hold the most data, for an error message. Sizes are estimated from the
 * number of keys and from those at both ends of each prefix.
 */
export function describeLargestPrefixes(records: RecordReader): string {
  const sizes = new Map<string, number>();
  let samplesLeft = samplesMax;
  let key = firstKeyFrom(records, "");
  for (let groups = 0; key !== undefined && groups < groupsMax; groups++) {
    const [group = key.charAt(0), shown = group] = groupPattern.exec(key) ?? [];
    // A key such as `_coordination/bullmq/a/meta` lies between the groups of its recipe.
    const isLeaf = shown.startsWith(RECIPES_ROOT) && group === shown;
    const range = isLeaf ? { from: key, to: key + lowestByte } : restOf(group, key);
    const samples = Math.max(samplesPerGroup.min, Math.min(samplesPerGroup.max, samplesLeft / 8));
    const { bytes, sampled } = estimate(records, range, samples);
    samplesLeft -= sampled;
    sizes.set(shown, (sizes.get(shown) ?? 0) + bytes);
    key = firstKeyFrom(records, range.to);
  }
  const largest = [...sizes].sort((a, b) => b[1] - a[1]).slice(0, shownMax);
  if (largest.length === 0) return "";
  const list = largest.map(([prefix, bytes]) => `${shownKey(prefix)} (${shownSize(bytes)})`);
  const scope = key === undefined ? "" : ` among the first ${sizes.size}`;
  const advice = largest.some(([prefix]) => prefix.startsWith(bullmqRoot))
    ? "; BullMQ keeps finished jobs unless you set removeOnComplete and removeOnFail, and queue.clean() removes them"
    : "";
  return `the largest key prefixes${scope} are about ${list.join(", ")}${advice}`;
}

/** Keys that share only their first byte must not hide the recipes' keys, which start with `_`. */
function restOf(group: string, key: string): KeyRange {
  const to = group === "_" && key < RECIPES_ROOT ? RECIPES_ROOT : prefixRange(group).to;
  return { from: key, to };
}

function firstKeyFrom(records: RecordReader, from: string): string | undefined {
  let first: string | undefined;
  records.walk({ from, to: aboveEveryByte }, (key) => {
    first = key;
    return false;
  });
  return first;
}

function estimate(
  records: RecordReader,
  range: KeyRange,
  samples: number,
): { readonly bytes: number; readonly sampled: number } {
  const count = records.count(range);
  let [bytes, sampled] = [0, 0];
  const until =
    (limit: number): RecordVisitor =>
    (key, record) => {
      bytes += KEY_OVERHEAD_BYTES + key.length + valueBytes(record);
      return ++sampled < limit;
    };
  records.walk(range, until(count <= samples ? count : samples / 2));
  if (count > samples) records.walkBack(range, until(samples));
  return { bytes: (bytes / sampled) * count, sampled };
}

function shownSize(bytes: number): string {
  const kib = Math.ceil(bytes / 1024);
  return kib < 10 * 1024 ? `${kib} KiB` : `${Math.round(kib / 1024)} MiB`;
}
