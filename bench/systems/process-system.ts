import type { Load } from "../load/load.ts";
import type { Target } from "./load-requests.ts";
import { endLoadProcess, loadOf, startLoadProcess } from "./start-load-process.ts";
import type { SubjectName, System, SystemOptions } from "./system.ts";

/** Starts a system that runs in the same process as its callers, and fills it with keys. */
export async function startProcessSystem(
  name: SubjectName,
  target: Target,
  operations: readonly Load["operation"][],
  options: SystemOptions,
): Promise<System> {
  const started = await startLoadProcess(name.replaceAll(/\W+/g, "-"), target, options);
  try {
    await started.ask({ kind: "fill" });
  } catch (error) {
    started.kill();
    throw error;
  }
  return {
    subjects: [
      {
        name,
        takes: ({ operation }) => operations.includes(operation),
        load: (load, durationMs) => loadOf(started, load, durationMs),
      },
    ],
    pids: [started.pid],
    [Symbol.asyncDispose]: () => endLoadProcess(started),
  };
}
