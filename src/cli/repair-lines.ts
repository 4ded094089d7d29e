import { shellWord } from "../base/shell-word.ts";
import type { AffectedKeys, RepairReport } from "../member/server/repair/repair-report.ts";
import { escaped } from "./printable.ts";

/** Formats a repair report for humans, one finding per line. */
export function reportLines(report: RepairReport): readonly string[] {
  const { damages, snapshots, readable, state, lost, commitIndex, hasFinished } = report;
  const { obstacles = [] } = report;
  const lines = [`data       ${report.dataDir}, ${ownerOf(report)}`];
  if (hasFinished) lines.push("note       an interrupted repair has now been completed");
  for (const { file, offset, what } of shortened(damages)) {
    const place = offset === undefined ? file : `${file} at byte ${offset}`;
    lines.push(`damaged    ${place}: ${what}`.replaceAll(`${report.dataDir}/`, ""));
  }
  if (damages.length > shownMax) lines.push(`           and ${damages.length - shownMax} more`);
  for (const { file, what } of shortened(obstacles)) {
    const place = file.replace(`${report.dataDir}/`, "");
    lines.push(`blocked    ${place}: ${what}`);
  }
  if (obstacles.length > shownMax) lines.push(`           and ${obstacles.length - shownMax} more`);
  if (report.isCustom)
    lines.push("note       the data of its custom state machine was not checked");
  for (const { lastIncluded, isDamaged } of snapshots) {
    const { index, term } = lastIncluded;
    lines.push(`snapshot   up to entry ${index} of term ${term}, ${isDamaged ? "damaged" : "ok"}`);
  }
  lines.push(...checkpointLines(report), ...affectedLines(report));
  if (report.turnsAuthenticationOn) {
    lines.push(
      "users      may be lost, so a repair turns authentication on, and other machines may be locked out.",
      '           Before the node listens again, run "d-engine auth disable", add the users, and enable it',
    );
  }
  for (const { first, last } of shortened(readable)) {
    lines.push(`entries    ${first} to ${last.index} can be read, the last of term ${last.term}`);
  }
  if (readable.length > shownMax) lines.push(`           and ${readable.length - shownMax} more`);
  const isPlaced = report.affected?.isRootLost !== true;
  if (lost !== undefined && isPlaced) {
    const certain = Math.min(commitIndex, lost.to);
    const known = certain < lost.from ? "some may have been" : `at least those up to ${certain}`;
    lines.push(`lost       entries from ${lost.from} on; acknowledged: ${known}`);
  }
  if (report.hasConflict) {
    lines.push(
      "conflict   the data contradicts itself, as when two processes have written to one directory;",
      "           writes that were acknowledged earlier may be missing too",
    );
  }
  if (state !== undefined) {
    const { last, revision, keys } = state;
    const position = isPlaced ? `, up to entry ${last.index}` : "";
    lines.push(`left       ${keys} keys at revision ${revision}${position}`);
  }
  return lines;
}

function checkpointLines({ checkpoint }: RepairReport): readonly string[] {
  if (checkpoint === undefined) return [];
  const { index, term } = checkpoint.lastIncluded;
  const verdict = checkpoint.isDamaged ? "damaged" : "ok";
  return [`checkpoint up to entry ${index} of term ${term}, ${verdict}`];
}

function affectedLines({ affected }: RepairReport): readonly string[] {
  if (affected === undefined) return [];
  const { keys, items, hasHistory, hasLeaseData, isLost, older = [] } = affected;
  const label = isLost ? "lost      " : "affected  ";
  const shown = shortened(items);
  const least = older.length > 0 ? "at least " : "";
  const lines = shown.map(
    (item) => `${label} ${item.kind === "range" ? least : ""}${keysText(item)}`,
  );
  const more = shown.reduce((left, item) => left - (item.kind === "range" ? item.keys : 1), keys);
  if (more > 0) lines.push(`           and ${more} more keys; --json lists them`);
  for (const range of shortened(older)) {
    const text = keysText({ kind: "range", ...range });
    lines.push(
      `older      ${text}: puts and deletes after revision ${range.revision} may be missing`,
    );
  }
  if (older.length > shownMax) {
    lines.push(`           and ${older.length - shownMax} more ranges; --json lists them`);
  }
  if (affected.isRootLost) {
    return [
      ...lines,
      "lost       the root of the newest pages, and all later writes; the last transaction may be incomplete",
      "lost       users and roles, or their latest changes",
    ];
  }
  const others = [...(hasHistory ? ["history"] : []), ...(hasLeaseData ? ["lease data"] : [])];
  if (keys + older.length === 0)
    lines.push(
      `affected   no key, only ${others.join(" and ") || "data that was found elsewhere"}`,
    );
  else if (others.length > 0) lines.push(`affected   also ${others.join(" and ")}`);
  return lines;
}

function keysText(item: AffectedKeys): string {
  if (item.kind !== "range") {
    const part = item.kind === "value" ? "value" : "lease or expiry time";
    return `key "${escaped(item.key)}", whose ${part} is damaged`;
  }
  const from = item.from.length === 0 ? "the first" : `"${escaped(item.from)}"`;
  const to = item.to === undefined ? "to the last" : `up to but excluding "${escaped(item.to)}"`;
  return `${item.keys} keys, from ${from} ${to}`;
}

/** Lists the recovery options, each with its cost and commands. */
export function recoveryOptions(report: RepairReport, dataDir: string): readonly string[] {
  const blocked = report.obstacles?.some(({ code }) => code !== "NODE_REMOVED");
  if (blocked !== true) return remedyLines(report, dataDir);
  return [
    "",
    "The blocked items are not damaged, but they keep the node from starting. Fix them, for example",
    "by giving the node's user write access, and run d-engine repair again.",
  ];
}

function remedyLines(report: RepairReport, dataDir: string): readonly string[] {
  const directory = shellWord(dataDir);
  const repair = `  d-engine repair --data-dir ${directory}`;
  const salvage = [
    "To create a new cluster from the remaining data:",
    `${repair} --salvage backup`,
    "  d-engine snapshot restore backup --data-dir new-data",
  ];
  switch (report.remedy) {
    case "none":
      return [];
    case "mend":
      return [
        "",
        "Nothing is lost: the damaged files are not needed. To continue without them:",
        `${repair} --apply`,
      ];
    case "goBack":
      return ["", ...goBack(report), `${repair} --apply --accept-data-loss`];
    case "rejoin":
      return [
        "",
        ...rejoin(report, directory, repair),
        isRemoved(report) || hasQuorumWithout(report)
          ? "If the others are lost as well:"
          : "If the others have no quorum, make a new cluster from the member with the most entries:",
        `  d-engine rescue --data-dir ${directory} --accept-data-loss`,
      ];
    case "salvage":
      return [
        "",
        "The list of members cannot be read. If the cluster has other members, rejoin it instead.",
        ...salvage,
      ];
    case "nothingLeft":
      return [
        "",
        "No state can be read. Restore a backup into another directory. Or set all files aside, and",
        "then start empty or join the other members, if there are any:",
        `${repair} --reset --accept-data-loss`,
      ];
  }
}

function goBack({ lost, affected }: RepairReport): readonly string[] {
  if (lost === undefined && affected?.isLost !== true) {
    return ["No key is lost. To restart as a new single-node cluster, without history:"];
  }
  if (lost === undefined) {
    return [
      "No other member has the damaged pages. A backup may have their data: d-engine snapshot inspect FILE.",
      "To restart with all readable keys as a new single-node cluster, without history:",
    ];
  }
  return [
    "No other member has the lost entries. A backup may be newer: d-engine snapshot inspect FILE.",
    "To restart from the remaining data as a new single-node cluster, without leased keys:",
  ];
}

/**
 * Explains how to rejoin the cluster as a new member. Otherwise, a voter that lost acknowledged
 * entries could help elect a leader that lacks them.
 */
function rejoin(report: RepairReport, directory: string, repair: string): readonly string[] {
  const { nodeId, members } = report;
  const others = members.filter(({ id }) => id !== nodeId).map(({ address }) => address);
  const own = members.find(({ id }) => id === nodeId)?.address || "HOST:PORT";
  const joining = `--listen ${own} --join ${others.join(",")}`;
  const start = `  d-engine start --data-dir ${directory} --node-id ${nodeId} ${joining}`;
  if (isRemoved(report)) {
    return [
      "A node that was removed does not start again. To add it as a new member, start it with its other",
      "settings unchanged:",
      `${repair} --reset`,
      start,
    ];
  }
  const advice = hasQuorumWithout(report)
    ? [
        "The other members have everything. This one has lost writes that it acknowledged, so it must",
        "rejoin as a new member. Start it with its other settings unchanged:",
      ]
    : [
        "As far as the log can be read, the other members have no quorum without this one, and may lack",
        "the entries that it has lost. It can rejoin them only if more voters were added later:",
      ];
  return [
    ...advice,
    `  d-engine member remove ${nodeId} --endpoints ${others.join(",")}`,
    `${repair} --reset`,
    start,
  ];
}

function isRemoved({ obstacles }: RepairReport): boolean {
  return obstacles?.some(({ code }) => code === "NODE_REMOVED") === true;
}

/** Whether the other voters form a majority, which is needed to remove and re-add this node. */
function hasQuorumWithout({ nodeId, members }: RepairReport): boolean {
  const voters = members.filter(({ status }) => status === "active");
  return voters.filter(({ id }) => id !== nodeId).length > voters.length / 2;
}

function ownerOf({ nodeId, members }: RepairReport): string {
  if (nodeId === undefined) return "of a node whose identity is lost";
  const others = members.filter(({ id }) => id !== nodeId).map(({ id }) => id);
  return `node ${nodeId}, ${others.length === 0 ? "the only member" : `beside ${others.join(", ")}`}`;
}

function shortened<T>(items: readonly T[]): readonly T[] {
  return items.slice(0, shownMax);
}

const shownMax = 10;
