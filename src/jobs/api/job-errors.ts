import { inspect } from "node:util";
import { withoutTaskFrames } from "../../coordination/internal/task.ts";
import { checkRetryLater } from "./argument-checks.ts";
import type { JobError } from "./job-types.ts";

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

/** The error of a job that has not finished by its `deadline`. Users know it by its name. */
export class DeadlineExceededError extends PermanentFailure {
  override readonly name: string = "DeadlineExceededError";

  constructor(deadline: number) {
    super(`the job did not finish by its deadline, ${new Date(deadline).toISOString()}`);
  }
}

export function isPermanent(error: unknown): boolean {
  return error instanceof Object && permanent in error;
}

/** Marks an error as one that a retry of the job would only repeat. */
export function asPermanent<Thrown extends Error>(error: Thrown): Thrown {
  return Object.defineProperty(error, permanent, { value: true });
}

const postponing = Symbol.for("d-engine.retry-later");

/**
 * Throw this from a handler to run the job again after `delayMs` milliseconds, without using an
 * attempt. With `pauseQueue`, no worker starts any job of the queue until then.
 *
 * @example
 * if (response.status === 429) {
 *   throw new RetryLater(1_000 * Number(response.headers.get("Retry-After")), { pauseQueue: true });
 * }
 * @throws EngineError `INVALID_REQUEST` if `delayMs` is not a number from 0 to 365 days
 */
export class RetryLater extends Error {
  override readonly name: string = "RetryLater";
  readonly delayMs: number;
  readonly pauseQueue: boolean;

  static {
    Object.defineProperty(RetryLater.prototype, postponing, { value: true });
  }

  constructor(delayMs: number, options?: { readonly pauseQueue?: boolean }) {
    checkRetryLater({ delayMs, options });
    super(`the job asks to run again in ${delayMs} ms`);
    this.delayMs = delayMs;
    this.pauseQueue = options?.pauseQueue ?? false;
  }
}

export function isRetryLater(error: unknown): error is RetryLater {
  return error instanceof Object && postponing in error;
}

/** The error with which `result`, `child` and `children` reject if a job has failed. */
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

const failedStep = Symbol.for("d-engine.failed-step");

/** The error with which a child's failure reaches the step of its parent. */
export function failedChild(id: string, cause: JobError, step: string): JobFailedError {
  const error = asPermanent(new JobFailedError(id, cause));
  return Object.defineProperty(error, failedStep, { value: step });
}

/**
 * The error of a step with the option `attempts`, once its last attempt has failed. It is the same
 * each time that the handler starts again. If it leaves the handler, the job fails without a retry.
 *
 * @example
 * try {
 *   await job.step("charge", () => charge(job.data.card), { attempts: 3 });
 * } catch (error) {
 *   if (error instanceof StepFailedError) console.log(error.step, error.cause);
 *   throw error;
 * }
 */
export class StepFailedError extends Error {
  override readonly name = "StepFailedError";
  /** The name of the step. */
  readonly step: string;
  /** How often the step has failed. */
  readonly attempts: number;
  /** A copy of the last error, with its name, message and plain fields, and its class if that is known; see `errors` of `work`. */
  declare readonly cause: Error & Readonly<Record<string, unknown>>;

  constructor(step: string, attempts: number, cause: Error) {
    const { message, stack } = describeError(cause);
    const count = attempts === 1 ? "1 attempt" : `${attempts} attempts`;
    super(`step ${JSON.stringify(step)} failed after ${count}: ${message}`, { cause });
    this.step = step;
    this.attempts = attempts;
    // The frames of the step's function are more useful than ours, and the same in every run.
    this.stack = [`${this.name}: ${this.message}`, ...(stack?.match(/^ +at .*/gm) ?? [])].join(
      "\n",
    );
    Object.defineProperty(asPermanent(this), failedStep, { value: step });
  }
}

const cancellation = Symbol.for("d-engine.job-canceled");

/**
 * The error that a step or wait throws after `cancel(id, { graceful: true })`. The handler may catch it
 * and undo its work in further steps. If the error leaves the handler, the job is removed.
 *
 * @example
 * try {
 *   await job.waitFor("approved");
 * } catch (error) {
 *   if (error instanceof JobCanceledError) await job.step("notify", () => sendReport());
 *   throw error;
 * }
 */
export class JobCanceledError extends Error {
  override readonly name = "JobCanceledError";

  constructor(jobId: string) {
    super(`job ${JSON.stringify(jobId)} was canceled`);
    Object.defineProperty(this, cancellation, { value: true });
  }
}

export function isCancellation(error: unknown): boolean {
  return property(error, cancellation) === true;
}

/** Returns the step whose stored failure is the error or one of its causes. */
export function failedStepOf(error: unknown): string | undefined {
  const steps = causesOf(error, causesMax).map((one) => property(one, failedStep));
  return steps.find((step) => typeof step === "string");
}

/**
 * Returns an error, followed by its `cause`, the `errors` of an `AggregateError`, and so on. Each value
 * appears once. It looks only inside those that `isOpened` accepts, and stops after about `linksMax`.
 */
export function causesOf(
  error: unknown,
  linksMax: number,
  isOpened?: (link: unknown) => boolean,
): unknown[] {
  const chain = new Set([error]);
  // Iterating over a set also visits what is added meanwhile.
  for (const link of chain) {
    if (isOpened?.(link) === false) continue;
    const errors = property(link, "errors");
    const count = typeof errors === "object" ? property(errors, "length") : 0;
    const length = typeof count === "number" ? Math.min(count, linksMax) : 0;
    const parts = Array.from({ length }, (_, at) => property(errors, at));
    for (const cause of [property(link, "cause"), ...parts]) {
      if (cause !== undefined && cause !== null) chain.add(cause);
    }
    if (chain.size > linksMax) break;
  }
  return [...chain];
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
    const trace =
      typeof stack === "string"
        ? withoutTaskFrames(stack)
        : `${described.name}: ${described.message}`;
    // Cut the frames rather than the causes.
    return { ...described, stack: truncated(trace, bytesMax.stack - jsonBytes(details)) + details };
  } catch {
    return { name: "Error", message: "the thrown value cannot be converted to text" };
  }
}

function causeLines(error: unknown): string[] {
  const texts = causesOf(error, causesMax + 1)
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

/** Returns the error's `code` and its HTTP status, or "" if it has neither. */
function codeOf(error: unknown): string {
  const code = property(error, "code");
  const status =
    property(error, "status") ??
    property(error, "statusCode") ??
    property(property(error, "response"), "status");
  const parts = typeof code === "string" || typeof code === "number" ? [code] : [];
  if (typeof status === "number" && status >= 100 && status < 600 && status !== code)
    parts.push(status);
  return oneLine(parts.join(" "), bytesMax.code);
}

/** A getter that throws counts as a missing property, so that the rest of the error is kept. */
export function property(value: unknown, key: PropertyKey): unknown {
  try {
    return Object(value)[key];
  } catch {
    return undefined;
  }
}

function oneLine(text: string, limit: number): string {
  return truncated(text, limit).replaceAll(/\s+/g, " ");
}

/** Cuts a text to `limit` bytes of JSON, and marks the cut. */
export function truncated(text: string, limit: number): string {
  let kept = text.slice(0, limit);
  while (jsonBytes(kept) > limit) kept = kept.slice(0, kept.length * 0.8);
  return kept.length < text.length ? `${kept}…` : kept;
}

function jsonBytes(text: string): number {
  return Buffer.byteLength(JSON.stringify(text)) - 2;
}
