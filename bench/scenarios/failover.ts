import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import type { Scenario, ScenarioContext } from "./scenario.js";

// From `bench/dist/scenarios`, where this runs.
const program = fileURLToPath(
  new URL("../../../tools/faults/chaos/dist/failover/main.js", import.meta.url),
);

/** What is used of the report of `npm run failover -- --json`. */
interface FailoverReport {
  readonly electionTimeoutMs: number;
  readonly acknowledged: number;
  /** In election timeouts, one for each kill. */
  readonly outages: readonly number[];
  readonly violations: readonly string[];
}

/** How long nobody is served after the leader of three was killed, again and again under load. */
export const failover: Scenario = {
  title: "kill -9 of the leader, three nodes under load",
  beside: "the election timeout",
  run: async (context) => {
    const report = await runFailover(context);
    if (report.violations.length > 0) {
      throw new Error(`the run is not sound: ${report.violations.join("; ")}`);
    }
    const { electionTimeoutMs, acknowledged, outages } = report;
    const repetitions = outages.map((timeouts) => ({ timeouts, ms: timeouts * electionTimeoutMs }));
    return {
      references: [],
      measurements: [
        { what: "until a write is served again", subject: "three nodes", repetitions },
      ],
      notes: [
        `${outages.length} kills; of ${acknowledged} acknowledged writes none was lost. The election timeout was ${electionTimeoutMs} ms.`,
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
  // 1 says that a bound was missed, which is for the targets to judge here.
  if (code !== 0 && code !== 1) throw new Error(`failover ended with exit code ${code}`);
  return JSON.parse(Buffer.concat(output).toString()) as FailoverReport;
}
