import { isEngineError } from "../../../base/errors.ts";
import { errnoOf } from "../storage-errors.ts";

const tasks = new Set<() => void>();

/**
 * Runs a synchronous task if the process exits before the returned function is called. The task
 * does not run if a signal kills the process, so use it only for optional cleanup.
 */
export function atExit(task: () => void): () => void {
  if (tasks.size === 0) process.on("exit", runTasks);
  tasks.add(task);
  return () => {
    tasks.delete(task);
    if (tasks.size === 0) process.off("exit", runTasks);
  };
}

function runTasks(): void {
  for (const task of tasks) bestEffort(task);
}

/** Runs optional file operations. Ignores I/O failures, but rethrows bugs. */
export function bestEffort(task: () => void): void {
  try {
    task();
  } catch (error) {
    if (errnoOf(error) === undefined && !isEngineError(error)) throw error;
  }
}
