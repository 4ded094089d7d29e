import { fileURLToPath } from "node:url";
import { AskedProcess, profilingFlags } from "../asked-process.ts";
import type { Load, LoadFigures } from "../load/load.ts";
import type { LoadAnswer, LoadRequest, Target } from "./load-requests.ts";
import type { SystemOptions } from "./system.ts";

export type LoadProcess = AskedProcess<LoadRequest, LoadAnswer>;

const program = fileURLToPath(new URL("./load-process.ts", import.meta.url));

/** Starts a process that generates load on `target`. */
export async function startLoadProcess(
  name: string,
  target: Target,
  { keys, valueBytes, profileDir }: Pick<SystemOptions, "keys" | "valueBytes" | "profileDir">,
): Promise<LoadProcess> {
  const started: LoadProcess = new AskedProcess(name, program, profilingFlags(name, profileDir));
  try {
    await started.ask({ kind: "open", target, keys, valueBytes });
    return started;
  } catch (error) {
    started.kill();
    throw error;
  }
}

/** Runs one load in the process and returns its figures. */
export async function loadOf(
  started: LoadProcess,
  load: Load,
  durationMs: number,
): Promise<LoadFigures> {
  const answer = await started.ask({ kind: "load", load, durationMs });
  if (answer.load === undefined) throw new Error(`${started.name} returned no load figures`);
  return answer.load;
}

/** Shuts the process down gracefully, so that it writes its profile. */
export async function endLoadProcess(started: LoadProcess): Promise<void> {
  await started.ask({ kind: "close" }).catch(() => started.kill());
  await started.end();
}
