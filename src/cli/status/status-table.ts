import type { MemberInfo } from "../../client/api/client-types.ts";
import { escaped } from "../printable.ts";
import type { PolledNode } from "./cluster-poller.ts";

type Answering = Extract<PolledNode, { kind: "answers" }>;

interface Column {
  readonly title: string;
  /** On a narrow terminal, columns with a higher rank are dropped first. */
  readonly rank: number;
  readonly cell: (node: Answering, newestCommit: number) => string;
}

const COLUMNS: readonly Column[] = [
  { title: "NODE", rank: 0, cell: ({ report }) => String(report.nodeId) },
  { title: "ADDRESS", rank: 5, cell: ({ address }) => escaped(Buffer.from(address)) },
  { title: "ROLE", rank: 0, cell: ({ report }) => report.role },
  { title: "VOTES", rank: 8, cell: ({ member }) => votesOf(member) },
  { title: "ZONE", rank: 15, cell: ({ member }) => escaped(Buffer.from(member?.zone ?? "")) },
  { title: "TERM", rank: 3, cell: ({ report }) => String(report.term) },
  { title: "COMMIT", rank: 6, cell: ({ report }) => String(report.commitIndex) },
  { title: "APPLIED", rank: 4, cell: ({ report }) => String(report.appliedIndex) },
  {
    title: "LAG",
    rank: 1,
    cell: ({ report }, newestCommit) => String(Math.max(0, newestCommit - report.appliedIndex)),
  },
  { title: "LOG", rank: 9, cell: ({ report }) => bytes(report.logBytes) },
  { title: "SNAPSHOT", rank: 12, cell: ({ report }) => bytes(report.snapshotBytes) },
  { title: "KEYS", rank: 7, cell: ({ report }) => String(report.keys) },
  { title: "WATCHES", rank: 13, cell: ({ report }) => String(report.watches) },
  { title: "LEASES", rank: 14, cell: ({ report }) => String(report.leases) },
  { title: "UP", rank: 10, cell: ({ report }) => duration(report.uptimeMs) },
  { title: "VERSION", rank: 11, cell: ({ report }) => escaped(Buffer.from(report.version)) },
  { title: "ANSWER", rank: 2, cell: ({ latencyMs }) => `${latencyMs.toFixed(1)} ms` },
];

const gap = "  ";

/**
 * Formats a summary line and one row per node, at most `width` wide and without empty columns. An
 * unreachable node shows no figures, since they would be stale.
 */
export function statusTable(nodes: readonly PolledNode[], width: number): readonly string[] {
  const answering = nodes.filter((node) => node.kind === "answers");
  const newestCommit = Math.max(0, ...answering.map(({ report }) => report.commitIndex));
  const cells = answering.map((node) => COLUMNS.map(({ cell }) => cell(node, newestCommit)));
  const widths = COLUMNS.map(({ title }, at) =>
    Math.max(title.length, ...cells.map((row) => row[at]?.length ?? 0)),
  );
  const shown = fittingColumns(widths, width).filter((at) => cells.some((row) => row[at] !== ""));
  const line = (row: readonly string[]): string =>
    shown.map((at) => row[at]?.padEnd(widths[at] ?? 0)).join(gap);
  const rows = [...cells];
  const lines = nodes.map((node) =>
    node.kind === "answers" ? line(rows.shift() ?? []) : silent(node),
  );
  const head = answering.length === 0 ? [] : [line(COLUMNS.map(({ title }) => title))];
  return [summary(nodes, answering), ...head, ...lines].map((text) => cut(text.trimEnd(), width));
}

/** Builds the summary line. The leader is the node that claims the role in the highest term. */
function summary(nodes: readonly PolledNode[], answering: readonly Answering[]): string {
  const [leader] = answering
    .filter(({ report }) => report.role === "leader" && report.leaderReady)
    .sort((a, b) => b.report.term - a.report.term);
  const leads =
    leader === undefined
      ? "no leader that can serve"
      : `node ${leader.report.nodeId} leads in term ${leader.report.term}`;
  return `${leads}, ${answering.length} of ${nodes.length} answer`;
}

function silent({ member, address, silentMs, reason }: Extract<PolledNode, { kind: "silent" }>) {
  const who = member === undefined ? escaped(Buffer.from(address)) : String(member.id);
  const why = escaped(Buffer.from(reason));
  return `${who.padEnd("NODE".length)}${gap}no answer for ${duration(silentMs)}: ${why}`;
}

/** Returns the indexes of the columns that fit, in display order. */
function fittingColumns(widths: readonly number[], width: number): readonly number[] {
  const byRank = COLUMNS.map((_, at) => at).sort(
    (a, b) => (COLUMNS[a]?.rank ?? 0) - (COLUMNS[b]?.rank ?? 0),
  );
  let used = -gap.length;
  const taken: number[] = [];
  for (const at of byRank) {
    used += (widths[at] ?? 0) + gap.length;
    if (used > width) break;
    taken.push(at);
  }
  return taken.sort((a, b) => a - b);
}

function cut(text: string, width: number): string {
  return text.length <= width ? text : `${text.slice(0, Math.max(0, width - 1))}…`;
}

function votesOf(member: MemberInfo | undefined): string {
  if (member === undefined) return "no member";
  return { active: "yes", promotable: "not yet", readOnly: "never" }[member.status];
}

function bytes(count: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const at = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, count)) / 10));
  const value = count / 1024 ** at;
  return `${value < 10 && at > 0 ? value.toFixed(1) : Math.round(value)} ${units[at]}`;
}

/** Formats a duration using its two largest units. */
function duration(ms: number): string {
  const seconds = Math.floor(ms / 1_000);
  const parts = [
    `${Math.floor(seconds / 86_400)}d`,
    `${Math.floor(seconds / 3_600) % 24}h`,
    `${Math.floor(seconds / 60) % 60}m`,
    `${seconds % 60}s`,
  ];
  const first = parts.findIndex((part) => !part.startsWith("0"));
  return first < 0 ? "0s" : parts.slice(first, first + 2).join(" ");
}
