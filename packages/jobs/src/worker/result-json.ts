import { describeError, PermanentFailure } from "../api/job-errors.js";

/** A retry would repeat the job's effects and return the same thing, so the failure is permanent. */
export function resultJson(result: unknown, what = "the handler's result"): string | undefined {
  try {
    return JSON.stringify(result);
  } catch (cause) {
    const message = `${what} cannot be stored as JSON: ${describeError(cause).message}`;
    throw new PermanentFailure(message, { cause });
  }
}
