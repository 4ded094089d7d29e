import { counted } from "../jobs/job-rows.ts";
import { type Figures, type Measurement, valuesOf } from "../judge/figures.ts";
import { median } from "../judge/statistics.ts";
import { residentMemory } from "../machine/footprint.ts";
import type { Scenario, ScenarioContext } from "../scenarios/scenario.ts";
import { BATCH } from "./records.ts";
import { peerNotes, SizedStore, storeNames } from "./sized-store.ts";

const TIMES = ["startMs", "crashStartMs", "takeoverMs", "busyTakeoverMs"] as const;
/** Each repetition starts or takes over a store four times. */
const repetitionsMax = 3;
/** The number of keys that the write load uses in an empty store. */
const busyKeysMin = 1_000;
const smallBytes = 100;
const largeBytes = 20_000;

const notes = [
  `Keys are written in order, in transactions of ${BATCH.keys}; small keys have values of ${smallBytes} bytes. \`MiB\` is resident memory after that load, and the peak includes the later starts and writes. etcd's includes its mapped file.`,
  "A start includes Node.js and the first write; etcd's ends when it has a leader. `after kill` is a start after `kill -9` during random writes. A takeover lasts from the host's `kill -9`, at rest or during those writes, to a guest's next write. `over empty` is the most that any of the four exceeds its time in an empty store.",
];

/** Measures memory, starts and takeovers against the size of the store. */
export const sizeStart: Scenario = {
  title: "Memory, start and takeover, by the size of the store",
  beside: "an empty store, etcd and SQLite",
  run: async (context) => {
    const { gigabytes, millionKeys, peerShare } = context.scale;
    const series = [
      {
        valueBytes: largeBytes,
        count: (gigabytes * 1e9) / largeBytes,
        label: (count: number) => `${(count * largeBytes) / 1e9} GB of 20 KB values`,
      },
      {
        valueBytes: smallBytes,
        count: millionKeys * 1e6,
        label: (count: number) => `${counted(count)} small keys`,
      },
    ];
    const rows = new Map<string, Measurement[]>();
    const add = (row: Measurement) => rows.set(row.what, [...(rows.get(row.what) ?? []), row]);
    for (const subject of storeNames(context)) {
      await using fresh = new SizedStore(subject, context, smallBytes);
      context.progress(`${subject}: empty`);
      const empty = { what: "empty", subject, repetitions: await grow(fresh, 0, 0, context) };
      add(empty);
      const shares = new Set(fresh.isOurs ? [peerShare, 1] : [peerShare]);
      for (const { valueBytes, count, label } of series) {
        await using store = new SizedStore(subject, context, valueBytes);
        let from = 0;
        for (const to of [...shares].map((share) => Math.round(share * count))) {
          context.progress(`${subject}: ${label(to)}`);
          const repetitions = await grow(store, from, to, context);
          add({ what: label(to), subject, repetitions: repetitions.map(overEmpty(empty)) });
          from = to;
        }
      }
    }
    const measurements = [...rows.values()].flat();
    return { references: [], measurements, notes: [...notes, ...peerNotes(context)] };
  },
};

/** Fills a stopped store from `from` to `count` keys, measures it, and stops it again. */
async function grow(
  store: SizedStore,
  from: number,
  count: number,
  { repetitions, durationMs }: ScenarioContext,
): Promise<Figures[]> {
  await store.start();
  const blocks = await store.blocksDuring(() => store.caller.call("fill", from, count));
  const filled = residentMemory(store.pid);
  const notePeak = (): void => {
    filled.peakMebibytes = Math.max(filled.peakMebibytes, residentMemory(store.pid).peakMebibytes);
  };
  const write = async (): Promise<void> => {
    await store.caller.call("keepWriting", Math.max(count, busyKeysMin), durationMs);
    notePeak();
  };
  const measured: Figures[] = [];
  const checked = async (ms: number): Promise<number> => {
    await store.caller.call("check", count);
    notePeak();
    return ms;
  };
  const takeOver = async (before?: () => Promise<void>): Promise<number> => {
    await store.addCaller();
    await before?.();
    return await checked(await store.takeOver());
  };
  while (measured.length < Math.min(repetitions, repetitionsMax)) {
    await store.stop();
    const startMs = await checked(await store.start());
    const takeovers = store.isOurs && {
      takeoverMs: await takeOver(),
      busyTakeoverMs: await takeOver(write),
    };
    await write();
    await store.kill();
    measured.push({ startMs, crashStartMs: await checked(await store.start()), ...takeovers });
  }
  await store.stop();
  return measured.map((times) => ({ ...times, ...filled, ...(count > 0 && blocks) }));
}

function overEmpty(empty: Measurement): (figures: Figures) => Figures {
  return (figures) => {
    const extras = TIMES.flatMap((name) => {
      const ms = figures[name];
      return ms === undefined ? [] : [ms - median(valuesOf(empty, name))];
    });
    return { ...figures, overEmptyMs: Math.max(0, ...extras) };
  };
}
