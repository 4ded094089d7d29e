import { rmSync } from "node:fs";
import { join } from "node:path";
import type { SharedConfig } from "d-engine";
import { freePort, minioVariables, type Program, startMinio } from "../../tools/harness/index.ts";
import { type BackupAnswer, type BackupProcess, backupProcess } from "../backup/backup-requests.ts";
import type { Figures, Measurement } from "../judge/figures.ts";
import type { Scenario, ScenarioContext } from "./scenario.ts";

const [WITHOUT, WITH] = ["without backups", "continuous backup"];
const FULL = "a full backup";
const backupKey = "the key of the benchmark";
const onThisMachine = "Backups are encrypted, and go to a MinIO server on the same machine.";
/** A turn covers the default wait for an upload. */
const turnsPerUpload = 5;
/** The hour runs this much faster, with all settings and rates scaled to match. */
const speedUp = 10;
const busyPerSecond = 100;

export const backupRates: Scenario = {
  title: "Puts and jobs with continuous backup",
  beside: "the same engine without backups",
  run: async (context) => {
    await using bench = await Testbed.start(context);
    const subjects = new Map([
      [WITHOUT, await bench.engine("without", { backupTo: "" })],
      [WITH, await bench.engine("with")],
    ]);
    const measurements: Measurement[] = [];
    for (const [operation, callers] of [
      ["put", 1],
      ["put", 100],
      ["job", 32],
    ] as const) {
      measurements.push(...(await compareRates(subjects, { operation, callers }, context)));
    }
    return { references: [WITHOUT], measurements, notes: [onThisMachine] };
  },
};

async function compareRates(
  subjects: ReadonlyMap<string, BackupProcess>,
  load: { readonly operation: "put" | "job"; readonly callers: number },
  { repetitions, durationMs, valueBytes, progress }: ScenarioContext,
): Promise<Measurement[]> {
  const what = `${load.operation}, ${load.callers} caller${load.callers === 1 ? "" : "s"}`;
  const request = {
    kind: "load",
    ...load,
    durationMs: turnsPerUpload * durationMs,
    valueBytes,
  } as const;
  const turns = [...subjects].map(([subject, engine]) => ({
    subject,
    engine,
    all: [] as Figures[],
  }));
  // The first repetition is a warm-up.
  for (let repetition = 0; repetition <= repetitions; repetition++) {
    progress(`${what}, ${repetition} of ${repetitions}`);
    for (const { engine, all } of turns) {
      const { ms, operations, cpuMicros } = await engine.ask(request);
      all.push({ perSecond: (1_000 * operations) / ms, cpuMicros: cpuMicros / operations });
    }
  }
  return turns.map(({ subject, all }) => ({ what, subject, repetitions: all.slice(1) }));
}

export const backupHour: Scenario = {
  title: "Requests and bytes in an hour of continuous backup",
  beside: "none; these are counts",
  run: async (context) => {
    const { valueBytes, scale, progress } = context;
    await using bench = await Testbed.start(context);
    // With `--seconds 1`, the hour takes six minutes.
    const durationMs = (3_600 * context.durationMs) / speedUp;
    const hours = [0, busyPerSecond].map(async (perSecond) => {
      const timing = {
        backupLagMs: 10_000 / speedUp,
        backupIntervalMs: Math.max(1_000, 0.99 * durationMs),
      };
      const engine = await bench.engine(`${perSecond}`, timing);
      await engine.ask({ kind: "fill", keys: scale.keys, valueBytes });
      await engine.ask({ kind: "backUp", full: true });
      progress(`an hour at ${perSecond} puts a second`);
      const rates = { perSecond: speedUp * perSecond, leaseTtlMs: 10_000 / speedUp };
      const cost = await engine.ask({ kind: "steady", ...rates, durationMs, valueBytes });
      return {
        what: perSecond === 0 ? "an idle hour" : `an hour at ${perSecond} puts a second`,
        cost,
      };
    });
    const costs = await Promise.all(hours);
    return {
      references: [],
      measurements: costs.map(({ what, cost }) => ({
        what,
        subject: WITH,
        repetitions: [{ mebibytes: cost.sentBytes / 2 ** 20 }],
      })),
      notes: [
        `The store has ${scale.keys} keys and a lease.`,
        ...costs.map(({ what, cost }) => `In ${what}: ${costText(cost)}.`),
      ],
    };
  },
};

export const backupRestore: Scenario = {
  title: "Starting from a backup of 1 GB",
  beside: "a full backup without pieces",
  run: async (context) => {
    const { repetitions, scale, progress } = context;
    await using bench = await Testbed.start(context);
    const [keys, valueBytes] = [scale.manyKeys, 1_000];
    const subjects = [FULL, "a tenth of it in pieces"].map((subject) => ({
      subject,
      all: [] as BackupAnswer[],
    }));
    for (const [at, { subject }] of subjects.entries()) {
      progress(`filling ${subject}`);
      const engine = await bench.engine(`${at}`);
      await engine.ask({ kind: "fill", keys, valueBytes });
      await engine.ask({ kind: "backUp", full: true });
      if (subject !== FULL) await engine.ask({ kind: "fill", keys: keys / 10, valueBytes });
      await engine.ask({ kind: "backUp", full: false });
      await engine.ask({ kind: "close" });
      await engine.end();
    }
    for (let repetition = 1; repetition <= repetitions; repetition++) {
      progress(`restoring, ${repetition} of ${repetitions}`);
      for (const [at, { all }] of subjects.entries()) all.push(await bench.restore(`${at}`));
    }
    const what = `restore ${keys} values of ${valueBytes} bytes and start`;
    return {
      references: [FULL],
      measurements: subjects.map(({ subject, all }) => ({
        what,
        subject,
        repetitions: all.map(({ ms }) => ({ ms })),
      })),
      notes: [
        onThisMachine,
        ...subjects.map(({ subject, all }) => `With ${subject}: ${costText(all[0]!)}.`),
      ],
    };
  },
};

function costText({ requests, sentBytes }: BackupAnswer): string {
  const counts = Object.entries(requests).map(([method, count]) => `${count} ${method}`);
  return `${counts.join(", ") || "no request"}, ${sentBytes} bytes sent`;
}

/** A MinIO server, and engines that each have their own process, directory and prefix. */
class Testbed implements AsyncDisposable {
  readonly #folder: string;
  readonly #minio: Program;
  readonly #port: number;
  readonly #processes: BackupProcess[] = [];

  private constructor(folder: string, minio: Program, port: number) {
    this.#folder = folder;
    this.#minio = minio;
    this.#port = port;
  }

  static async start({ folder }: ScenarioContext): Promise<Testbed> {
    const port = await freePort();
    return new Testbed(folder, await startMinio(folder, port), port);
  }

  async engine(name: string, settings: Partial<SharedConfig> = {}): Promise<BackupProcess> {
    return (await this.#start(name, settings)).engine;
  }

  /** Starts an engine on an empty directory, and kills it before it has made a backup of its own. */
  async restore(name: string): Promise<BackupAnswer> {
    rmSync(join(this.#folder, name), { recursive: true });
    const { engine, cost } = await this.#start(name, { restoreIfEmpty: true });
    engine.kill();
    await engine.end();
    return cost;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const engine of this.#processes) engine.kill();
    await this.#minio[Symbol.asyncDispose]();
  }

  async #start(name: string, settings: Partial<SharedConfig>) {
    const engine = backupProcess(name);
    this.#processes.push(engine);
    const own = { dataDir: join(this.#folder, name), backupTo: `s3://bucket/${name}`, backupKey };
    const variables = minioVariables(`http://127.0.0.1:${this.#port}`);
    const cost = await engine.ask({ kind: "start", config: { ...own, ...settings }, variables });
    return { engine, cost };
  }
}
