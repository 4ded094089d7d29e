import { isEngineError } from "@d-engine/core";
import { errnoOf } from "../storage-errors.js";

const tasks = new Set<() => void>();

/**
 * Runs a synchronous task if the process exits before the returned function is called. It is not run
 * when a signal kills the process, so nothing but tidiness may depend on it.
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

/** Runs file operations that only help other programs. A failed one is skipped; a bug is not. */
export function bestEffort(task: () => void): void {
  try {
    task();
  } catch (error) {
    if (errnoOf(error) === undefined && !isEngineError(error)) throw error;
  }
}
