import type { Table } from "./scenario-table.ts";

/** Reshapes a table for the docs so that each load's name appears only once. */
export function pageTable(table: Table): Table {
  return sideBySide(table) ?? withoutRepeats(table);
}

/**
 * Puts loads with the same subjects side by side. Returns `undefined` if their subjects differ or
 * the table would become wider than it is long.
 */
function sideBySide({ header, rows }: Table): Table | undefined {
  const names = [...new Set(rows.map(([what = ""]) => what))];
  const loads = names.map((name) => rows.filter(([what]) => what === name));
  const [, subject = "", ...titles] = header;
  const parts = loads[0]?.map(([, part = ""]) => part) ?? [];
  const isAlike = loads.every(
    (load) => load.map(([, part]) => part).join("\n") === parts.join("\n"),
  );
  if (loads.length < 2 || !isAlike || parts.length <= loads.length * titles.length)
    return undefined;
  return {
    header: [subject, ...names.flatMap((name) => [`${name}: ${titles[0]}`, ...titles.slice(1)])],
    rows: parts.map((part, at) => [part, ...loads.flatMap((load) => load[at]!.slice(2))]),
  };
}

function withoutRepeats({ header, rows }: Table): Table {
  return {
    header,
    rows: rows.map(([what = "", ...figures], at) => [
      what === rows[at - 1]?.[0] ? "" : what,
      ...figures,
    ]),
  };
}
