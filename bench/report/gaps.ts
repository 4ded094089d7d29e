import type { BenchResult } from "../bench-result.ts";
import { QUEUES } from "../queues/queues.ts";

/** Names what the pages could show, but leave out because the results lack it. */
export function gapsIn({ queues, steps }: BenchResult): string[] {
  const { header = [], rows = [] } = queues?.table ?? {};
  const patterns = {
    groups: /groups/,
    records: /record/,
    delays: /delayed/,
    schedules: /schedules/,
  };
  return [
    ...QUEUES.subjects.filter((name) => !header.includes(name)).map((name) => `queues: ${name}`),
    ...Object.entries(patterns)
      .filter(([, pattern]) => !rows.some(([what = ""]) => pattern.test(what)))
      .map(([name]) => `queues: ${name}`),
    ...(steps?.table.header.includes("OpenWorkflow on Postgres") ? [] : ["steps: OpenWorkflow"]),
  ];
}
