import { describeError, PermanentFailure } from "../api/job-errors.js";

/** A retry would repeat the job's effects and return the same thing, so the failure is permanent. */
export function resultJson(result: unknown, step?: string): string | undefined {
  try {
    return JSON.stringify(result);
  } catch (cause) {
    const what =
      step === undefined ? "the handler's result" : `the result of step ${JSON.stringify(step)}`;
    const message = `${what} cannot be stored as JSON: ${describeError(cause).message}`;
    throw new PermanentFailure(message, { cause });
  }
}
