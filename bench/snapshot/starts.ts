import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { Figures, Measurement } from "../judge/figures.js";
import type { ScenarioContext } from "../scenarios/scenario.js";
import { withProcess } from "./node-requests.js";

/** The label of the startup baseline. */
export const BARE_MAP = "a bare map";
const bareMap = fileURLToPath(new URL("../raw/raw-start.js", import.meta.url));

/**
 * Repeatedly times a node's startup in a fresh process, up to its first linearizable read.
 * Alternates with a baseline that only reads and checksums the same files into a map.
 */
export async function measureStarts(
  dataDir: string,
  { keys, from }: { readonly keys: number; readonly from: string },
  { repetitions, progress }: Pick<ScenarioContext, "repetitions" | "progress">,
): Promise<Measurement[]> {
  const starts: Figures[] = [];
  const reference: Figures[] = [];
  for (let repetition = 1; repetition <= repetitions; repetition++) {
    progress(`starting from ${from} with ${keys} keys, ${repetition} of ${repetitions}`);
    const { stdout } = await promisify(execFile)(process.execPath, [bareMap, dataDir, `${keys}`]);
    reference.push(JSON.parse(stdout) as Figures);
    await withProcess("node", async (node) => {
      const { serveMs, serveCpuMs } = await node.ask({
        kind: "start",
        setup: { dataDir, nodeId: 1 },
      });
      starts.push({ ms: serveMs!, cpuMs: serveCpuMs! });
      await node.ask({ kind: "close" });
    });
  }
  const what = `start from ${from}, ${keys} keys`;
  return [
    { what, subject: BARE_MAP, repetitions: reference },
    { what, subject: "embedded", repetitions: starts },
  ];
}
