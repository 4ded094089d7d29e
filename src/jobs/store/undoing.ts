/*
 * The states of a job whose steps have declared an `undo` (rule: complete-or-undo):
 *
 *   declared ── last attempt fails, or cancel ──▶ running ──▶ done     failed, or removed if canceled
 *                                                   ▲  └────▶ failed   an undo has no attempt left
 *                                                   └── retry ──┘
 *
 * A job that is being undone is an ordinary unfinished job. It is claimed, backs off and is recovered after
 * a crash like any other, and it keeps the slot of its group. Only the meaning of its attempts differs.
 */
import type { JobError } from "../api/job-types.ts";
import { type JobRecord, NEVER, type UndoState } from "./job-record.ts";

export const UNDO_ATTEMPTS = 20;

/**
 * Added to the time in the index key of a job whose undo has failed. Trimming stops before these keys,
 * since the job is the only trace of what is owed, and `status` counts them with one read.
 */
export const FAILED_UNDO_OFFSET = NEVER;

export function isUndoing({ undo }: JobRecord): boolean {
  return undo?.state === "running";
}

/** Returns the state after a failed attempt of an undo. */
export function withUndoFailure(undo: UndoState, error: JobError, isLast: boolean): UndoState {
  const failures = (undo.failures ?? 0) + 1;
  return { ...undo, state: isLast ? "failed" : "running", failures, error };
}

/** Returns the error of a job that fails after its undoing. A canceled job may have none of its own. */
export function causeOfUndoing({ undo, error }: JobRecord): JobError {
  return undo!.isCanceled ? { name: "JobCanceledError", message: "the job was canceled" } : error!;
}

/** Returns the fields with which `retry` continues after a failed undo. */
export function resumedUndoing({ undo }: JobRecord): Partial<JobRecord> {
  return { finishedAt: undefined, undo: { state: "running", isCanceled: undo!.isCanceled } };
}

/** Returns the name under which operators see the undo of a step. */
export function undoName(step: string): string {
  return `undo ${step}`;
}
