import { join } from "node:path";
import { freeAddresses } from "../../tools/harness/index.ts";
import type { Measurement } from "../judge/figures.ts";
import { type SharedProcess, sharedProcess } from "../shared/shared-requests.ts";
import type { Scenario, ScenarioContext } from "./scenario.ts";

const NETWORK = "over loopback TCP";
const keys = 10_000;
/** The number of host processes killed per repetition. */
const killsShare = 20;

/** Measures a guest's overhead, and the outage after its host is killed. */
export const shared: Scenario = {
  title: "Processes that share a directory",
  beside: "the same calls over loopback TCP",
  run: async (context) => {
    const calls = await measureCalls(context);
    const changes = await measureChanges(context);
    return { references: [NETWORK], measurements: [...calls, ...changes] };
  },
};

async function measureCalls({
  folder,
  repetitions,
  durationMs,
  valueBytes,
  progress,
}: ScenarioContext): Promise<readonly Measurement[]> {
  const [host, guest] = [sharedProcess("host"), sharedProcess("guest")];
  try {
    const dataDir = join(folder, "calls");
    const [address] = (await freeAddresses(1)) as [string];
    await host.ask({ kind: "start", dataDir, listen: address });
    await guest.ask({ kind: "start", dataDir });
    const measurements: Measurement[] = [];
    for (const operation of ["put", "get"] as const) {
      const subjects = new Map<string, { ms: number }[]>();
      for (let repetition = 1; repetition <= repetitions; repetition++) {
        progress(`${operation} from host and guest, ${repetition} of ${repetitions}`);
        const call = { kind: "call", operation, durationMs, valueBytes } as const;
        const turns: readonly [string, SharedProcess, string | undefined][] = [
          [NETWORK, guest, address],
          ["as a guest", guest, undefined],
          ["in the host", host, undefined],
        ];
        for (const [subject, process, over] of turns) {
          const { ms } = await process.ask(over === undefined ? call : { ...call, address: over });
          subjects.set(subject, [...(subjects.get(subject) ?? []), { ms }]);
        }
      }
      const what = `a ${operation}`;
      for (const [subject, all] of subjects) measurements.push({ what, subject, repetitions: all });
    }
    return measurements;
  } finally {
    for (const process of [host, guest]) process.kill();
  }
}

async function measureChanges({
  folder,
  repetitions,
  valueBytes,
  progress,
}: ScenarioContext): Promise<readonly Measurement[]> {
  const dataDir = join(folder, "changes");
  const writes: { ms: number }[] = [];
  const leaders: { ms: number }[] = [];
  let host = sharedProcess("host");
  let next: SharedProcess | undefined;
  try {
    await host.ask({ kind: "start", dataDir });
    await host.ask({ kind: "fill", keys, valueBytes });
    await host.ask({ kind: "lead" });
    for (let kill = 1; kill <= killsShare * repetitions; kill++) {
      progress(`kill -9 of the host, ${kill} of ${killsShare * repetitions}`);
      next = sharedProcess("guest");
      await next.ask({ kind: "start", dataDir });
      const writing = { kind: "call", operation: "put", durationMs: 1, valueBytes } as const;
      await next.ask(writing);
      const killedMs = performance.now();
      host.kill();
      await next.ask(writing);
      writes.push({ ms: performance.now() - killedMs });
      await next.ask({ kind: "lead" });
      leaders.push({ ms: performance.now() - killedMs });
      host = next;
    }
    const subject = "the next host";
    return [
      { what: "until a write is served again", subject, repetitions: writes },
      { what: "until the next leader works", subject, repetitions: leaders },
    ];
  } finally {
    host.kill();
    next?.kill();
  }
}
