import { EngineError } from "../../base/errors.ts";

// Applications match on the codes and messages of these errors, so both are BullMQ's.

function coded(code: number, message: string): Error {
  return Object.assign(new Error(message), { code });
}

export const refusals = {
  noJob: (id: string, command: string) => coded(-1, `Missing key for job ${id}. ${command}`),
  noLock: (id: string, command: string) => coded(-2, `Missing lock for job ${id}. ${command}`),
  notInState: (id: string, state: string, command: string) =>
    coded(-3, `Job ${id} is not in the ${state} state. ${command}`),
  pendingChildren: (id: string, command: string) =>
    coded(-4, `Job ${id} has pending dependencies. ${command}`),
  noParent: (key: string, command: string) =>
    coded(-5, `Missing key for parent job ${key}. ${command}`),
  otherLock: (id: string, command: string) =>
    coded(-6, `Lock mismatch for job ${id}. Cmd ${command} from active`),
  otherParent: (key: string) => coded(-7, `The parent job ${key} cannot be replaced. addJob`),
  scheduled: (id: string) =>
    coded(-8, `Job ${id} belongs to a job scheduler and cannot be removed directly. removeJob`),
  failedChildren: (id: string, command: string) => {
    const what = `Cannot complete job ${id} because it has at least one failed child. ${command}`;
    // BullMQ recognizes this name and skips the remaining attempts.
    return Object.assign(coded(-9, what), { name: "UnrecoverableError" });
  },
  iterationExists: () =>
    coded(-10, "Cannot create job scheduler iteration - job ID already exists. addJobScheduler"),
  slotsTaken: () => {
    const why = "current and next time slots already have jobs";
    return coded(-11, `Cannot create job scheduler iteration - ${why}. addJobScheduler`);
  },
};

/** Whether the error says that the caller no longer runs the job. */
export function isLockGone(error: unknown): boolean {
  return [-1, -2, -3, -6].includes(Reflect.get(Object(error), "code"));
}

/** Whether the error says that the job does not exist, or is in another state. */
export function isJobElsewhere(error: unknown): boolean {
  return [-1, -3].includes(Reflect.get(Object(error), "code"));
}

/** A retry would repeat the job's effects and return the same value. */
export function resultRefused(id: string, cause: EngineError): Error {
  const message = `the return value of job ${id} cannot be stored: ${cause.message}`;
  return Object.assign(new Error(message, { cause }), { name: "UnrecoverableError" });
}

export function dataMissing(id: string): EngineError {
  const message = `the data of job ${id} is missing; do not delete keys under _coordination/bullmq/`;
  return new EngineError("INVALID_RESPONSE", message, { outcome: "rejected" });
}

/** BullMQ does not report an error with this message, and repeats the call unless it is closing. */
export function connectionClosed(cause?: unknown): Error {
  return new Error("Connection is closed.", { cause });
}

export function unsupported(what: string): EngineError {
  return new EngineError(
    "UNIMPLEMENTED",
    `the d-engine backend for BullMQ does not support ${what}`,
  );
}
