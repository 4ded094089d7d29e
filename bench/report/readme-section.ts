import { GENERATED, markdownTable, paragraph } from "./markdown.ts";
import { figure, lastRow, type Question } from "./questions/question.ts";
import { ratioCell } from "./user-page.ts";

/**
 * Each row of the README's table: its title, its question and ratio on the page for users, and its tests
 * with one and with many at a time.
 */
const comparisons = [
  [
    "Jobs, against BullMQ on Valkey (a Redis fork)",
    "jobs",
    "BullMQ on Valkey",
    /^1 worker, concurrency 1$/,
    /worker/,
  ],
  ["Steps, against DBOS on Postgres", "steps", "DBOS", /^1 caller/, /callers/],
  ["Jobs on three machines, against BullMQ", "machines", "vs. BullMQ", undefined, /^Empty/],
  ["Steps on three machines, against DBOS", "machines", "vs. DBOS", undefined, /steps/],
  [
    "Writes from another process, against Valkey",
    "keys",
    "Guest vs. Valkey",
    /^Put, 1 caller/,
    /^Put/,
  ],
] as const;

/** Returns the README with the figures of `questions` in its section "Speed". */
export function withSpeedSection(readme: string, questions: readonly Question[]): string {
  const section = /(?<=^## Speed\n).*?(?=^## )/ms;
  if (!section.test(readme)) throw new RangeError('README.md lacks the section "Speed"');
  const rowOf = (question: string, test: RegExp) =>
    lastRow(questions.find(({ name }) => name === question)?.rows ?? [], test);
  const rows = comparisons.map(([title, question, column, ...tests]) => [
    title,
    ...tests.map((test) => {
      if (test === undefined) return "";
      const ratio = rowOf(question, test).ratios[column];
      if (ratio === undefined) throw new RangeError(`the results lack the ratio ${column}`);
      return ratioCell(ratio);
    }),
  ]);
  const memory = figure(rowOf("size", /^Memory in MiB: 10 GB/).ours["d-engine"]);
  const parts = [
    GENERATED,
    "Each figure is d-engine's rate divided by the other's, on two cores, with every write synced. Losses are bold.",
    markdownTable({ header: ["Test", "One at a time", "48 to 64 at a time"], rows }),
    paragraph([
      `With 10 GB of data and a small cache, d-engine uses ${memory} MiB of memory.`,
      "SQLite needs less memory, and starts faster.",
      "Writes slow down as the store grows.",
      "[Benchmarks](docs/benchmarks.md) has the method, the spreads and the other losses.",
    ]),
  ];
  return readme.replace(section, () => `\n${parts.join("\n\n")}\n\n`);
}
