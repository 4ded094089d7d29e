import { shellWord } from "../../base/shell-word.ts";
import type {
  DirectorySpace,
  SpaceContents,
  SpaceReport,
  StoreUsage,
} from "../../client/api/admin/space-types.ts";
import { escaped, jsonBytes, visibleLine } from "../printable.ts";
import type { RemoteOptions } from "../remote-options.ts";

const PARTS = [
  ["liveBytes", "live data", "current keys and values"],
  ["historyBytes", "history", "overwritten and deleted values, kept for watches"],
  ["logBytes", "log", "earlier writes, and room prepared for the next ones"],
  ["snapshotBytes", "pages", "older copies of the data, indexes and snapshots"],
  ["spareBytes", "spare files", "old log files that wait to be reused"],
  ["otherBytes", "other", "locks, identity and folders"],
] as const;

/** Compaction is advised if it frees this much, and at least a quarter of the directory. */
const advisedBytes = 8 * 2 ** 20;

/** Formats a size like `64 MiB`, with one decimal below 10. */
export function shownBytes(bytes: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let [rest, unit] = [bytes, 0];
  for (; rest >= 1_000 && unit < units.length - 1; unit++) rest /= 1_024;
  return `${rest >= 10 || unit === 0 ? Math.round(rest) : rest.toFixed(1)} ${units[unit]}`;
}

export function counted(count: number, noun: string): string {
  return `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;
}

/** Formats a line in the style of `status`. */
export function labeled(label: string, text: string): string {
  return label.padEnd(11) + text;
}

export function sizeLine(label: string, bytes: number, text: string): string {
  return labeled(label, `${shownBytes(bytes).padStart(7)}  ${text}`);
}

/** Quotes a command that goes to the same store as the running one. */
export function commandFor(words: string, options: RemoteOptions): string {
  const { dataDir, endpoints, usesDefaultEndpoint } = options;
  const remote = usesDefaultEndpoint ? "" : ` --endpoints ${shellWord(endpoints[0] ?? "")}`;
  return `"d-engine ${words}${dataDir === undefined ? remote : ` --data-dir ${shellWord(dataDir)}`}"`;
}

/** Describes the directory, part by part, and how full the store is. */
export function totalLines({ nodeId, directory, usage }: SpaceReport): readonly string[] {
  if (directory === undefined) return [usageLine(usage)];
  const { diskFreeBytes: free } = usage;
  const disk = free === undefined ? "" : `, ${shownBytes(free)} free on its disk`;
  return [
    labeled(
      "space",
      `${shownBytes(directory.totalBytes)} in the directory of node ${nodeId}${disk}`,
    ),
    ...PARTS.map(([part, name, what]) =>
      sizeLine("", directory[part], `${name.padEnd(11)}  ${what}`),
    ),
    usageLine(usage),
  ];
}

function usageLine({ usedBytes, quotaBytes, limitedBy, level, alarm }: StoreUsage): string {
  const percent = Math.round((100 * usedBytes) / quotaBytes);
  const state = { ample: "", scarce: ", nearly full", full: ", full: only deletes and reads work" };
  const raised = alarm === undefined ? "" : `; the alarm ${alarm} is raised`;
  const limit = { disk: " that fit on the disk", quota: "", memory: " in memory" }[limitedBy];
  const sizes = `${shownBytes(usedBytes)} of ${shownBytes(quotaBytes)}${limit} (${percent}%)`;
  return labeled("quota", `${sizes}${state[level]}${raised}`);
}

/** Lists the largest prefixes and queues. */
export function contentLines({ prefixes, rest, queues }: SpaceContents): readonly string[] {
  return [
    ...prefixes.map(({ prefix, keys, bytes }) =>
      sizeLine("prefix", bytes, `${escaped(prefix)}  (${counted(keys, "key")})`),
    ),
    ...(rest.keys === 0
      ? []
      : [sizeLine("prefix", rest.bytes, `and ${counted(rest.keys, "other key")}`)]),
    ...queues.map(({ kind, name, bytes, finishedJobs }) => {
      const kept = `${kind === "bullmq" ? "BullMQ, " : ""}with ${counted(finishedJobs, "finished job")}`;
      return sizeLine("queue", bytes, `${visibleLine(name)}  (${kept})`);
    }),
  ];
}

export function adviceLines(
  directory: DirectorySpace | undefined,
  options: RemoteOptions,
): readonly string[] {
  const { reclaimableBytes = 0, totalBytes = 0 } = directory ?? {};
  if (reclaimableBytes < Math.max(advisedBytes, totalBytes / 4)) return [];
  const gain = `would free about ${shownBytes(reclaimableBytes)}`;
  return [labeled("advice", `${commandFor("compact", options)} ${gain}`)];
}

export function jsonSpace({ contents, ...report }: SpaceReport): object {
  if (contents === undefined) return report;
  const prefixes = contents.prefixes.map(({ prefix, ...size }) => ({
    ...jsonBytes("prefix", prefix),
    ...size,
  }));
  return { ...report, contents: { ...contents, prefixes } };
}
