import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import type { Scenario, ScenarioContext } from "./scenario.ts";

// Relative to `bench/dist/scenarios`.
const program = fileURLToPath(
  new URL("../../../tools/faults/chaos/dist/failover/main.js", import.meta.url),
);

/** The fields that we read from `npm run faults -- failover --json`. */
interface FailoverReport {
  readonly electionTimeoutMs: number;
  readonly acknowledged: number;
  /** The outage after each kill, in election timeouts. */
  readonly outages: readonly number[];
  readonly violations: readonly string[];
}

/** Repeatedly kills the leader of three nodes under load, and measures the outage. */
export const failover: Scenario = {
  title: "kill -9 of the leader, three nodes under load",
  beside: "the election timeout",
  run: async (context) => {
    const report = await runFailover(context);
    if (report.violations.length > 0) {
      throw new Error(`the failover run violated invariants: ${report.violations.join("; ")}`);
    }
    const { electionTimeoutMs, acknowledged, outages } = report;
    const repetitions = outages.map((timeouts) => ({ timeouts, ms: timeouts * electionTimeoutMs }));
    return {
      references: [],
      measurements: [
        { what: "until a write is served again", subject: "three nodes", repetitions },
      ],
      notes: [
        `${outages.length} kills; none of ${acknowledged} acknowledged writes was lost. The election timeout was ${electionTimeoutMs} ms.`,
      ],
    };
  },
};

async function runFailover({ folder, scale, progress }: ScenarioContext): Promise<FailoverReport> {
  const args = ["--kills", String(scale.kills), "--dir", join(folder, "failover"), "--json"];
  const child = spawn(process.execPath, [program, ...args], { stdio: ["ignore", "pipe", "pipe"] });
  createInterface({ input: child.stderr }).on("line", progress);
  const output: Buffer[] = [];
  child.stdout.on("data", (chunk: Buffer) => output.push(chunk));
  const code = await new Promise((resolve, reject) => {
    child.once("error", reject);
    child.once("close", resolve);
  });
  // Exit code 1 means that the tool missed its limit. We check our own targets instead.
  if (code !== 0 && code !== 1) throw new Error(`failover exited with code ${code}`);
  return JSON.parse(Buffer.concat(output).toString()) as FailoverReport;
}
