import { fileURLToPath } from "node:url";
import { AskedProcess } from "../asked-process.js";
import type { Load, LoadFigures } from "../load/load.js";
import type { LoadAnswer, LoadRequest, Target } from "./load-requests.js";
import type { SystemOptions } from "./system.js";

export type LoadProcess = AskedProcess<LoadRequest, LoadAnswer>;

const program = fileURLToPath(new URL("./load-process.js", import.meta.url));

interface LoadProcessOptions extends Pick<SystemOptions, "keys" | "valueBytes" | "profileDir"> {
  /** Load the engine's unbundled modules, so that profiles show their file names. */
  readonly modules?: boolean;
}

/** Starts a process that generates load on `target`. */
export async function startLoadProcess(
  name: string,
  target: Target,
  { keys, valueBytes, profileDir, modules = false }: LoadProcessOptions,
): Promise<LoadProcess> {
  const conditions = modules ? ["--conditions=d-engine-modules"] : [];
  const profiling =
    profileDir === undefined
      ? []
      : ["--cpu-prof", `--cpu-prof-dir=${profileDir}`, `--cpu-prof-name=${name}.cpuprofile`];
  const started: LoadProcess = new AskedProcess(name, program, [...conditions, ...profiling]);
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
