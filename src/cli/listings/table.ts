import { visibleLine } from "../printable.ts";

/** One long name does not widen its column beyond this. */
const paddingMax = 48;

/** Aligns rows under their titles. Escapes every cell, and leaves out columns that are empty. */
export function table(titles: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const shown = titles.flatMap((_, at) => (rows.some((row) => row[at]) ? [at] : []));
  const cells = [titles, ...rows].map((row) => shown.map((at) => visibleLine(row[at] || "-")));
  const widths = shown.map((_, at) =>
    cells.reduce((width, row) => Math.max(width, Math.min(row[at]?.length ?? 0, paddingMax)), 0),
  );
  return cells.map((row) =>
    row.map((cell, at) => (at === row.length - 1 ? cell : cell.padEnd(widths[at] ?? 0))).join("  "),
  );
}

/** Formats a time like `2030-01-31T18:00:00Z`. Returns "" if there is no valid time. */
export function timeCell(ms: number | null): string {
  const date = new Date(ms ?? Number.NaN);
  return Number.isNaN(date.getTime()) ? "" : date.toISOString().replace(/\.\d+Z$/, "Z");
}
