import type { BenchResult } from "../../bench-result.ts";
import { findMeasurement } from "../../judge/ratios.ts";
import type { Panel } from "../bar-chart.ts";
import { advantage, type Load, loadsOf, noted, read, scenarioOf } from "../readings.ts";
import { figure, labelOf, lastRow, panelOf, type Question, type Row } from "./question.ts";

const us = "d-engine";
const peerNames = ["SQLite", "etcd"];

export function asDataGrows(result: BenchResult): Question {
  const sizes = scenarioOf(result, "size-start");
  const memory = loadsOf(sizes, /./, "mebibytes").map((load) => rowOf("Memory in MiB", load));
  const start = loadsOf(sizes, /./, "startMs").map((load) => rowOf("Start in ms", load));
  const { puts, callers } = putRows(result);
  const [fewest, most] = [puts[0]!, puts.at(-1)!];
  const largeValues = / GB /;
  const [largeMemory, largeStart] = [lastRow(memory, largeValues), lastRow(start, largeValues)];
  const [bothMemory, bothStart] = [memory, start].map((rows) =>
    lastRow(rows.filter(isCompared), largeValues),
  ) as [Row, Row];
  const ours = (row: Row) => figure(row.ours[us]);
  return {
    name: "size",
    heading: "What happens as the data grows?",
    answer: [
      `With ${sizeOf(largeMemory)}, d-engine uses ${ours(largeMemory)} MiB of memory and starts in ${ours(largeStart)} ms.`,
      `With ${sizeOf(bothMemory)}, SQLite needs ${figure(bothMemory.theirs.SQLite)} MiB and ${figure(bothStart.theirs.SQLite)} ms, where d-engine needs ${ours(bothMemory)} MiB and ${ours(bothStart)} ms.`,
      `d-engine makes ${ours(fewest)} puts per second in a store of ${sizeOf(fewest)}, and ${ours(most)} in a store of ${sizeOf(most)}.`,
    ],
    corner: "Measurement",
    rows: [...memory, ...start, ...puts],
    chart: {
      title: "Memory and start time, by the size of the data (shorter is better)",
      panels: [panelBySize("Memory in MiB", memory), panelBySize("Start in ms", start)],
    },
    method: [
      `Small keys have values of ${noted(sizes, /values of (\d+) bytes/)} bytes, and etcd and SQLite were not filled to the largest sizes.`,
      "Memory was measured once, as the resident size of the process after filling, and includes etcd's mapped file.",
      "For memory and starts, d-engine had a cache of 32 MiB. A [larger cache](data-directory.md#memory) takes more memory.",
      "For d-engine and SQLite, a start includes Node.js itself and the first write.",
      `The puts come from ${callers} in the engine's process.`,
    ],
  };
}

function rowOf(measure: string, load: Load): Row {
  const peers = peerNames.filter(
    (peer) => findMeasurement(load.scenario.measurements, load.what, peer) !== undefined,
  );
  return {
    label: `${measure}: ${load.what}`,
    ours: { [us]: read(load, "host") },
    theirs: Object.fromEntries(peers.map((peer) => [peer, read(load, peer)])),
    ratios: Object.fromEntries(peers.map((peer) => [`vs. ${peer}`, advantage(load, "host", peer)])),
  };
}

function putRows(result: BenchResult): { puts: Row[]; callers: string } {
  const growth = scenarioOf(result, "growth");
  const load = loadsOf(growth, /^put, /, "perSecond")[0]!;
  const puts = growth.measurements.map(({ subject }) => ({
    label: `Puts per second: ${labelOf(subject)}`,
    ours: { [us]: read(load, subject) },
    theirs: {},
    ratios: {},
  }));
  return { puts, callers: load.what.replace("put, ", "") };
}

/** Puts the stores of large values on one scale, grouped by product. */
function panelBySize(title: string, rows: readonly Row[]): Panel {
  const bars = [us, ...peerNames].flatMap((product) =>
    rows.flatMap((row) => {
      const size = /empty|\S+ GB/.exec(row.label)?.[0];
      const bar = panelOf(row).bars.find(({ name }) => name === product);
      return size && bar ? [{ ...bar, name: `${product}, ${size}` }] : [];
    }),
  );
  return { title, bars };
}

function isCompared({ theirs }: Row): boolean {
  return Object.keys(theirs).length > 0;
}

function sizeOf({ label }: Row): string {
  return label.slice(label.indexOf(": ") + 2);
}
