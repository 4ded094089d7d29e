import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Figures, Measurement } from "../judge/figures.ts";
import { cpuMicros } from "../machine/cpu-time.ts";
import {
  type PeerLoad,
  type PeerProcess,
  type PeerTarget,
  startPeerProcess,
} from "../peers/peer-requests.ts";
import { startValkey } from "../peers/valkey-server.ts";
import type { Scenario, ScenarioContext } from "./scenario.ts";

const many = 50;
const keys = 1_000;
const loads: readonly PeerLoad[] = [
  ...(["get", "put", "withLock", "redlock"] as const).flatMap((operation) =>
    [1, many].map((callers) => ({ operation, callers })),
  ),
  { operation: "one lock", callers: many },
];
/** Warm-up for each load, in measurement periods. */
const warmUpShare = 2;

export interface PeerSubject {
  readonly name: string;
  readonly caller: PeerProcess;
  /** The caller's process and its server, if it has one. */
  readonly pids: readonly number[];
}

/** Compares a `SharedEngine` with the stores that people run on one machine. */
export const oneMachine: Scenario = {
  title: "Keys and locks on one machine, as the host and as a guest",
  beside: "Valkey and SQLite, both syncing each write",
  run: async (context) => {
    const { compare, folder, profileDir, valueBytes } = context;
    const folderOf = (name: string): string => {
      mkdirSync(join(folder, name), { recursive: true });
      return join(folder, name);
    };
    await using valkey = compare.valkey ? await startValkey(folderOf("valkey")) : undefined;
    const processes: PeerProcess[] = [];
    const start = async (
      name: string,
      target: PeerTarget,
      ...servers: number[]
    ): Promise<PeerSubject> => {
      const caller = startPeerProcess(name, profileDir);
      processes.push(caller);
      await caller.ask({ kind: "open", target, valueBytes, keys });
      return { name, caller, pids: [caller.pid, ...servers] };
    };
    try {
      const subjects: PeerSubject[] = [];
      if (valkey)
        subjects.push(await start("Valkey", { kind: "valkey", port: valkey.port }, valkey.pid));
      if (compare.sqlite)
        subjects.push(await start("SQLite", { kind: "sqlite", folder: folderOf("sqlite") }));
      subjects.push(await start("host", { kind: "d-engine", folder: folderOf("host") }));
      const shared = { kind: "d-engine", folder: folderOf("guest") } as const;
      const { pids } = await start("host of the guest", shared);
      subjects.push(await start("guest", shared, ...pids));
      const measurements: Measurement[] = [];
      for (const load of [...loads].reverse())
        await measureInTurns(subjects, load, context, [warmUpShare]);
      const turns = Array.from({ length: context.repetitions }, () => 1);
      for (const load of loads)
        measurements.push(...(await measureInTurns(subjects, load, context, turns)));
      const notes = valkey && [
        `Valkey ${valkey.version} ran with appendfsync always. All its locks use redlock.`,
      ];
      return { references: ["Valkey", "SQLite"], measurements, notes: notes ?? [] };
    } finally {
      for (const each of processes.reverse()) await each.end();
    }
  },
};

/** Runs the load on all subjects in alternating order. Each turn lasts its share of a period. */
export async function measureInTurns(
  subjects: readonly PeerSubject[],
  load: PeerLoad,
  { durationMs, progress }: ScenarioContext,
  shares: readonly number[],
): Promise<Measurement[]> {
  const what = `${load.operation}, ${load.callers} caller${load.callers === 1 ? "" : "s"}`;
  progress(what);
  const rows = subjects.map((subject) => ({ subject, repetitions: [] as Figures[] }));
  for (const [turn, share] of shares.entries()) {
    for (const { subject, repetitions } of turn % 2 === 0 ? rows : [...rows].reverse()) {
      const before = cpuMicros(subject.pids);
      const request = { kind: "load", ...load, durationMs: share * durationMs } as const;
      const { operations, perSecond } = (await subject.caller.ask(request))!;
      const usedMicros = (cpuMicros(subject.pids) ?? Number.NaN) - (before ?? Number.NaN);
      repetitions.push({
        perSecond,
        ...(usedMicros >= 0 && { cpuMicros: usedMicros / operations }),
      });
    }
  }
  return rows.map(({ subject, repetitions }) => ({ what, subject: subject.name, repetitions }));
}
