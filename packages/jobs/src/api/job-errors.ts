import { inspect } from "node:util";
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
const bytesMax = { name: 100, message: 1_000, stack: 2_000, code: 50, cause: 200 };
const causesMax = 5;

/** Describes whatever a handler has thrown. Never throws. */
export function describeError(error: unknown): JobError {
  try {
    const { name, message, stack } = Object(error) as Partial<Error>;
    const described = {
      name: truncated(typeof name === "string" ? name : "Error", bytesMax.name),
      message: truncated(typeof message === "string" ? message : String(error), bytesMax.message),
    };
    const code = codeOf(error);
    const details = [...(code ? [`\nCode: ${code}`] : []), ...causeLines(error)].join("");
    if (typeof stack !== "string" && details === "") return described;
    const trace = typeof stack === "string" ? stack : `${described.name}: ${described.message}`;
    // Cut the frames rather than the causes.
    return { ...described, stack: truncated(trace, bytesMax.stack - jsonBytes(details)) + details };
  } catch {
    return { name: "Error", message: "the thrown value cannot be converted to text" };
  }
}

/** Follows `cause`, and the `errors` of an `AggregateError`, visiting each value once. */
function causeLines(error: unknown): string[] {
  const chain = new Set([error]);
  // Iterating over a set also visits what is added meanwhile.
  for (const link of chain) {
    const errors = property(link, "errors");
    const parts = Array.from({ length: causesMax + 1 }, (_, at) => property(errors, at));
    for (const cause of [property(link, "cause"), ...(typeof errors === "object" ? parts : [])]) {
      if (cause !== undefined && cause !== null) chain.add(cause);
    }
    if (chain.size > causesMax + 1) break;
  }
  const texts = [...chain]
    .slice(1, causesMax + 2)
    .map((cause, at) => (at < causesMax ? causeText(cause) : "…"));
  return texts.map((text) => `\nCaused by: ${text}`);
}

function causeText(cause: unknown): string {
  try {
    const { name, message } = Object(cause) as Partial<Error>;
    if (typeof message !== "string") {
      return oneLine(
        typeof cause === "string" ? cause : inspect(cause, { depth: 0 }),
        bytesMax.cause,
      );
    }
    const code = codeOf(cause);
    const title = (typeof name === "string" ? name : "Error") + (code && ` [${code}]`);
    return oneLine(message === "" ? title : `${title}: ${message}`, bytesMax.cause);
  } catch {
    return "a value that cannot be converted to text";
  }
}

/** Returns the error's `code`, or "" if it has none. */
function codeOf(error: unknown): string {
  const code = property(error, "code");
  return typeof code === "string" || typeof code === "number"
    ? oneLine(String(code), bytesMax.code)
    : "";
}

/** A getter that throws counts as a missing property, so that the rest of the error is kept. */
function property(value: unknown, key: string | number): unknown {
  try {
    return Object(value)[key];
  } catch {
    return undefined;
  }
}

function oneLine(text: string, limit: number): string {
  return truncated(text, limit).replaceAll(/\s+/g, " ");
}

function truncated(text: string, limit: number): string {
  let kept = text.slice(0, limit);
  while (jsonBytes(kept) > limit) kept = kept.slice(0, kept.length * 0.8);
  return kept.length < text.length ? `${kept}…` : kept;
}

function jsonBytes(text: string): number {
  return Buffer.byteLength(JSON.stringify(text)) - 2;
}
