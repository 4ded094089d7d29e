import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { freeAddresses } from "../../tools/harness/index.ts";
import { type IdleProcess, idleProcess } from "../idle/idle-requests.ts";
import type { Figures } from "../judge/figures.ts";
import { cpuMicros } from "../machine/cpu-time.ts";
import { type CountedProcess, countsPer, kernelCounts } from "../machine/kernel-counts.ts";
import { EtcdNodes, etcdVersion } from "../systems/etcd-nodes.ts";
import type { Scenario } from "./scenario.ts";

const TIMER = "a timer of 100 ms";
const ETCD = "etcd, one node";
const ETCD_LEADER = "etcd, leader of three";
/**
 * Idle periods last this many load durations, because the kernel counts CPU time in 10 ms units.
 */
const idleShare = 10;
/** Load durations to wait for startup work and JIT compilation to finish. */
const settleShare = 3;
const counted =
  "Wake-ups, reads and writes are per second, counted on the event loop (for etcd, on all threads).";

type Subjects = Map<string, CountedProcess>;

/** Measures the cost per second of idle nodes, across all threads. */
export const idle: Scenario = {
  title: "Idle nodes",
  beside: "a process that only runs a 100 ms timer, and etcd",
  run: async ({ folder, repetitions, durationMs, progress, compare }) => {
    const names = ["timer", "alone", "node-1", "node-2", "node-3"];
    const processes = names.map(idleProcess);
    const others: EtcdNodes[] = [];
    try {
      const subjects = await startOurs(processes, folder);
      if (compare.etcd) {
        for (const nodes of [1, 3] as const) {
          const own = join(folder, `etcd-${nodes}`);
          mkdirSync(own);
          others.push(await EtcdNodes.start({ folder: own, nodes }));
        }
        for (const [at, name] of [ETCD, ETCD_LEADER].entries()) {
          subjects.set(name, { pid: others[at]!.leader.pid, threads: "all" });
        }
      }
      await pause(settleShare * durationMs);
      const rests: Map<string, Figures>[] = [];
      for (let repetition = 1; repetition <= repetitions; repetition++) {
        progress(`idle nodes, ${repetition} of ${repetitions}`);
        rests.push(await measureIdle(subjects, idleShare * durationMs));
      }
      const measurements = [...subjects.keys()].map((subject) => ({
        what: "a second without calls",
        subject,
        repetitions: rests.map((rest) => rest.get(subject) ?? {}),
      }));
      const notes = compare.etcd ? [`etcd ${etcdVersion()} ran with default settings.`] : [];
      return { references: [TIMER], measurements, notes: [...notes, counted] };
    } finally {
      for (const process of processes) process.kill();
      for (const nodes of others) await nodes[Symbol.asyncDispose]();
    }
  },
};

async function startOurs(processes: readonly IdleProcess[], folder: string): Promise<Subjects> {
  const [timer, alone, ...three] = processes as [IdleProcess, IdleProcess, ...IdleProcess[]];
  const addresses = await freeAddresses(three.length);
  const initialCluster = addresses.map((address, at) => `${at + 1}=${address}`).join(",");
  await timer.ask({ kind: "start" });
  await alone.ask({ kind: "start", setup: { dataDir: join(folder, "alone"), nodeId: 1 } });
  const answers = await Promise.all(
    three.map((node, at) => {
      const dataDir = join(folder, node.name);
      return node.ask({ kind: "start", setup: { dataDir, nodeId: at + 1, initialCluster } });
    }),
  );
  const leader = three[answers.findIndex(({ isLeader }) => isLeader)];
  const follower = three[answers.findIndex(({ isLeader }) => !isLeader)];
  const subjects = {
    [TIMER]: timer,
    "one node": alone,
    "leader of three": leader ?? alone,
    "follower of three": follower ?? alone,
  };
  return new Map(
    Object.entries(subjects).map(([name, { pid }]) => [name, { pid, threads: "event loop" }]),
  );
}

/** Measures all subjects concurrently, since idle processes do not interfere. */
export async function measureIdle(
  subjects: ReadonlyMap<string, CountedProcess>,
  restMs: number,
): Promise<Map<string, Figures>> {
  const sample = () =>
    [...subjects].map(([name, counted]) => ({
      name,
      cpu: cpuMicros([counted.pid]),
      counts: kernelCounts(counted),
    }));
  const [before, sinceMs] = [sample(), performance.now()];
  await pause(restMs);
  const [after, seconds] = [sample(), (performance.now() - sinceMs) / 1_000];
  return new Map(
    after.map(({ name, cpu = 0, counts }, at) => {
      const cpuMs = (cpu - (before[at]!.cpu ?? 0)) / 1_000 / seconds;
      return [name, { cpuMs, ...countsPer(seconds, before[at]!.counts, counts) }];
    }),
  );
}
