import { join } from "node:path";
import type { Measurement } from "../judge/figures.ts";
import { type PeerProcess, startPeerProcess } from "../peers/peer-requests.ts";
import { measureInTurns, type PeerSubject } from "../scenarios/one-machine.ts";
import type { Scenario } from "../scenarios/scenario.ts";

const callers = 50;
/** With these values, 100,000 keys take less than half of the default cache. */
const valueBytes = 100;
/** Warm-up for each load, in measurement periods. */
const warmUpShare = 2;

/** Compares this checkout with another one, on keys that fit the cache. */
export const sizeCached: Scenario = {
  title: "Calls while the keys fit the cache",
  beside: "the checkout given with --baseline",
  run: async (context) => {
    const { compare, folder, profileDir, scale } = context;
    const builds = [
      ...(compare.baseline === undefined ? [] : [{ name: "baseline", checkout: compare.baseline }]),
      { name: "this build", checkout: undefined },
    ];
    const turns = Array.from({ length: context.repetitions }, () => 1);
    const measurements: Measurement[] = [];
    for (const role of ["host", "guest"] as const) {
      const processes: PeerProcess[] = [];
      try {
        const subjects: PeerSubject[] = [];
        for (const { name, checkout } of builds) {
          const target = { kind: "d-engine", folder: join(folder, role, name), checkout } as const;
          const pids: number[] = [];
          for (const part of role === "host" ? ["host"] : ["host of the guest", "guest"]) {
            const caller = startPeerProcess(`${name} ${part}`, profileDir);
            processes.unshift(caller);
            pids.push(caller.pid);
            const keys = part === role ? scale.keys : 0;
            await caller.ask({ kind: "open", target, valueBytes, keys });
          }
          subjects.push({ name, caller: processes[0]!, pids });
        }
        for (const operation of ["put", "get", "withLock", "job"] as const) {
          await measureInTurns(subjects, { operation, callers }, context, [warmUpShare]);
          const rows = await measureInTurns(subjects, { operation, callers }, context, turns);
          measurements.push(...rows.map((row) => ({ ...row, what: `${role}: ${row.what}` })));
        }
      } finally {
        for (const each of processes) await each.end();
      }
    }
    const method = `Each store has ${scale.keys} keys with values of ${valueBytes} bytes. A job's caller adds it and waits for its result.`;
    return { references: ["baseline"], measurements, notes: [method] };
  },
};
