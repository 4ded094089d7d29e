import type { Check } from "@d-engine/coordination";
import { checked, refuseLossy } from "@d-engine/coordination/internal";
import { EngineError } from "@d-engine/core";
import { describeError } from "../api/job-errors.js";
import type { JobOptions } from "../api/job-types.js";
import { currentTrace } from "../api/trace-context.js";
import { RECORD_VERSION } from "./job-record.js";
import type { PreparedJob } from "./queue-change.js";

/** The default of `valueBytesMax`. A store with a lower limit refuses the job itself. */
const dataBytesMax = 1_048_576;
const attemptsDefault = 5;

interface Context {
  /** Names the job in errors, such as `addMany: job 7`. */
  readonly where: string;
  readonly check: Check<unknown> | undefined;
  readonly now: number;
}

/**
 * Turns the arguments of `add` into a job. The types of the options are already checked.
 *
 * @throws EngineError `INVALID_REQUEST`
 */
export function prepareJob(data: unknown, options: JobOptions, context: Context): PreparedJob {
  const { where, now } = context;
  const json = jsonOf(data, context);
  const bytes = Buffer.byteLength(json);
  if (bytes > dataBytesMax) {
    const advice = "store it elsewhere and pass a reference";
    throw invalid(
      `${where}: data is ${bytes} bytes of JSON; the limit is ${dataBytesMax}, so ${advice}`,
    );
  }
  const id = options.id ?? undefined;
  const delayMs = options.delayMs ?? undefined;
  const runAt = options.runAt ?? undefined;
  if (delayMs !== undefined && runAt !== undefined) {
    throw invalid(`${where}: pass either delayMs or runAt, not both`);
  }
  if (options.uniqueForMs && id === undefined) throw invalid(`${where}: uniqueForMs needs an id`);
  const dueAt = Math.ceil(runAt === undefined ? now + (delayMs ?? 0) : Number(runAt));
  const { backoff } = options;
  return {
    id,
    json,
    record: {
      version: RECORD_VERSION,
      state: "waiting",
      key: "",
      bytes,
      priority: options.priority ?? 0,
      addedAt: now,
      attempts: 0,
      attemptsMax: options.attempts ?? attemptsDefault,
      group: options.group ?? undefined,
      backoff: backoff
        ? ({ firstMs: backoff.firstMs, maxMs: backoff.maxMs } as typeof backoff)
        : undefined,
      timeoutMs: options.timeoutMs ?? undefined,
      uniqueForMs: options.uniqueForMs ? Math.ceil(options.uniqueForMs) : undefined,
      trace: currentTrace(),
      // The worker's clock decides whether `runAt` has come.
      runAt: dueAt > now || runAt !== undefined ? dueAt : undefined,
    },
  };
}

function jsonOf(data: unknown, { where, check }: Context): string {
  let json: string;
  try {
    if (data === undefined)
      throw new TypeError("it is undefined; pass null for a job without data");
    json = JSON.stringify(data, refuseLossy);
    if (json === undefined) throw new TypeError("its toJSON returns undefined");
  } catch (cause) {
    throw invalid(
      `${where}: data cannot be stored as JSON: ${describeError(cause).message}`,
      cause,
    );
  }
  try {
    // Check what the worker will see.
    if (check !== undefined) checked(check, JSON.parse(json));
  } catch (cause) {
    throw invalid(`${where}: data fails the queue's check: ${describeError(cause).message}`, cause);
  }
  return json;
}

function invalid(message: string, cause?: unknown): EngineError {
  return new EngineError("INVALID_REQUEST", message, cause === undefined ? {} : { cause });
}
