import { JOB_METRICS } from "../../../src/console/metrics/job-metric-table.ts";
import { HISTOGRAMS, METRICS } from "../../../src/member/server/observability/metric-table.ts";
import { METRIC_PREFIX } from "../../../src/member/server/observability/node-registry.ts";
import { ADVICE } from "./advice.ts";

interface Row {
  readonly name: string;
  readonly label?: string;
  readonly help: string;
}

/** Returns `docs/metrics.md` with its table regenerated from the node's metrics. */
export function metricsPage(template: string): string {
  const rows: readonly Row[] = [...METRICS, ...Object.values(HISTOGRAMS), ...JOB_METRICS];
  const watched = rows.filter(({ name }) => ADVICE[name] !== undefined);
  const others = rows.filter((row) => !watched.includes(row)).map(nameOf);
  const table = ["| Metric | Shows | Watch for |", "| --- | --- | --- |", ...watched.map(line)];
  const rest = `There are also ${others.join(", ")}. \`/metrics\` describes each of them.`;
  const [before, behind] = template.split(`${MARKS.begin}\n`);
  const after = behind?.split(MARKS.end)[1];
  if (after === undefined) throw new Error(`the page has no ${MARKS.begin} … ${MARKS.end}`);
  return `${before}${MARKS.begin}\n\n${table.join("\n")}\n\n${rest}\n\n${MARKS.end}${after}`;
}

const MARKS = { begin: "<!-- table: begin -->", end: "<!-- table: end -->" } as const;

function line(row: Row): string {
  const meaning = `${row.help[0]?.toUpperCase()}${row.help.slice(1)}`;
  return `| ${nameOf(row)} | ${meaning} | ${ADVICE[row.name]} |`;
}

/** Omits the metric type, which the suffix (`_total`, `_duration_seconds`) already shows. */
function nameOf({ name, label }: Row): string {
  return `\`${METRIC_PREFIX}${name}${label === undefined ? "" : `{${label}}`}\``;
}
