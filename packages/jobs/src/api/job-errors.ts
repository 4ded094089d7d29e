import type { JobError } from "./job-types.js";

/** Identifies the class across copies of this package. */
const permanent = Symbol.for("d-engine.permanent-failure");

/**
 * Throw this from a handler to fail the job without further attempts.
 *
 * @example
 * mails.work((job) => {
 *   if (!job.data.to.includes("@")) throw new PermanentFailure("invalid address");
 * });
 */
export class PermanentFailure extends Error {
  override readonly name: string = "PermanentFailure";

  static {
    Object.defineProperty(PermanentFailure.prototype, permanent, { value: true });
  }
}

export function isPermanent(error: unknown): boolean {
  return error instanceof Object && permanent in error;
}

/** The error with which `result` rejects if the job has failed. */
export class JobFailedError extends Error {
  override readonly name = "JobFailedError";
  readonly jobId: string;
  /** The error of the job's last attempt. */
  override readonly cause: JobError | undefined;

  constructor(jobId: string, cause: JobError | undefined) {
    super(`job ${JSON.stringify(jobId)} failed: ${cause?.message}`);
    this.jobId = jobId;
    this.cause = cause;
  }
}

/** Limits in bytes. They keep a job's record small enough to be written to a full store. */
const bytesMax = { name: 100, message: 1_000, stack: 2_000 };

/** Describes whatever a handler has thrown. Never throws. */
export function describeError(error: unknown): JobError {
  try {
    const { name, message, stack } = Object(error) as Partial<Error>;
    return {
      name: truncated(typeof name === "string" ? name : "Error", bytesMax.name),
      message: truncated(typeof message === "string" ? message : String(error), bytesMax.message),
      ...(typeof stack === "string" && { stack: truncated(stack, bytesMax.stack) }),
    };
  } catch {
    return { name: "Error", message: "the thrown value cannot be converted to text" };
  }
}

function truncated(text: string, limit: number): string {
  let kept = text.slice(0, limit);
  while (Buffer.byteLength(JSON.stringify(kept)) > limit + 2)
    kept = kept.slice(0, kept.length * 0.8);
  return kept.length < text.length ? `${kept}…` : kept;
}
