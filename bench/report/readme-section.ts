import { GENERATED, markdownTable, paragraph } from "./markdown.js";
import { figure, lastRow, type Question } from "./questions/question.js";
import { ratioCell } from "./user-page.js";

/** Each row of the README's table: its title, and its question, tests and column on the page for users. */
const comparisons = [
  ["Steps, against DBOS on Postgres", "steps", "N caller", "Guest vs. DBOS"],
  [
    "Jobs, against BullMQ on Valkey (a Redis fork)",
    "bullmq",
    "1 worker, concurrency N",
    "queue() vs. Valkey",
  ],
  ["Writes from another process, against Valkey", "redis", "Put, N caller", "Guest vs. Valkey"],
  [
    "Writes in the [host](docs/embedding.md#several-processes-one-directory), against SQLite",
    "sqlite",
    "Put, N caller",
    "Host vs. SQLite",
  ],
  ["Writes on three nodes, against etcd", "etcd", "Put, N callers?, etcd's", "d-engine vs. etcd"],
] as const;

/** The patterns for `N` in the table's two columns. */
const loads = ["1\\b", "(?:[5-9]\\d|100)\\b"];

/** Returns the README with the figures of `questions` in its section "Speed". */
export function withSpeedSection(readme: string, questions: readonly Question[]): string {
  const section = /(?<=^## Speed\n).*?(?=^## )/ms;
  if (!section.test(readme)) throw new RangeError('README.md lacks the section "Speed"');
  const rowOf = (question: string, test: string) =>
    lastRow(questions.find(({ name }) => name === question)?.rows ?? [], new RegExp(`^${test}`));
  const rows = comparisons.map(([title, question, test, column]) => [
    title,
    ...loads.map((load) => {
      const ratio = rowOf(question, test.replace("N", load)).ratios[column];
      if (ratio === undefined) throw new RangeError(`the results lack the ratio ${column}`);
      return ratioCell(ratio);
    }),
  ]);
  const memory = figure(rowOf("size", "Memory in MiB: 10 GB").ours["d-engine"]);
  const parts = [
    GENERATED,
    "Each figure is d-engine's rate divided by the other's, on two cores, with every write synced. Losses are bold.",
    markdownTable({ header: ["Test", "One at a time", "50 to 100 at a time"], rows }),
    paragraph([
      `With 10 GB of data and a small cache, d-engine uses ${memory} MiB of memory.`,
      "SQLite needs less memory, and starts faster.",
      "Writes slow down as the store grows.",
      "[Benchmarks](docs/benchmarks.md) has the method, the spreads and the other losses.",
    ]),
  ];
  return readme.replace(section, () => `\n${parts.join("\n\n")}\n\n`);
}
