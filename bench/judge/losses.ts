import type { BenchResult, JobsResult, ScenarioResult } from "../bench-result.ts";
import { NOT_MEASURED, readCell } from "../report/readings.ts";
import { findMeasurement, ratios } from "./ratios.ts";
import { median } from "./statistics.ts";

const peer = /^(?:etcd|Valkey|SQLite)/;

/** Lists the loads in which one of our subjects has a lower rate than another product. */
export function losses(scenarios: BenchResult["scenarios"]): string[] {
  return Object.values(scenarios).flatMap((scenario) => {
    const { title, references, measurements } = scenario;
    const subjects = new Set(measurements.map(({ subject }) => subject));
    const ours = [...subjects].filter((name) => !references.includes(name) && !peer.test(name));
    return references
      .filter((name) => peer.test(name))
      .flatMap((other) =>
        ours.flatMap((subject) => {
          const loads = lostLoads(scenario, subject, other);
          const where = `${title}: \`${subject}\` is slower than \`${other}\``;
          return loads.length === 0 ? [] : [`${where} for ${loads.join("; ")}.`];
        }),
      );
  });
}

/** Lists the rows of `bench queues` that have a ratio below 1. */
export function queueLosses(queues: JobsResult | undefined): string[] {
  if (queues === undefined) return [];
  const { header, rows } = queues.table;
  return header.slice(1, -1).flatMap((column, at) => {
    const lost = rows
      .filter(
        (cells, row) =>
          cells[at + 1] !== NOT_MEASURED && (readCell(queues, row, column).ratio ?? 1) < 1,
      )
      .map(([what = ""]) => what.replace(/^Jobs\/s(?:, processes × slots:)? /, ""));
    const [ours, theirs] =
      column === "BullMQ backend" ? [column, "BullMQ on Valkey"] : ["queue()", column];
    const where = `${queues.title}: \`${ours}\` is slower than \`${theirs}\``;
    return lost.length === 0 ? [] : [`${where} for ${lost.join("; ")}.`];
  });
}

function lostLoads({ measurements }: ScenarioResult, subject: string, other: string): string[] {
  return measurements.flatMap((measured) => {
    const reference = findMeasurement(measurements, measured.what, other);
    if (measured.subject !== subject || reference === undefined) return [];
    const compared = ratios(measured, reference, "perSecond");
    // Subjects that keep up with a fixed rate differ only in digits that the tables do not show.
    return compared.length > 0 && median(compared) < 0.995 ? [measured.what] : [];
  });
}
