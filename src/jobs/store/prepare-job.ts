import { EngineError } from "../../base/errors.ts";
import { refuseLossy } from "../../coordination/internal/refuse-lossy.ts";
import { type Check, checked } from "../../coordination/map/codec.ts";
import { describeError } from "../api/job-errors.ts";
import type { JobDefaults, JobOptions } from "../api/job-types.ts";
import { currentTrace } from "../api/trace-context.ts";
import { type Dedupe, EXTENDED, type JobRecord, PLAIN } from "./job-record.ts";

/** A validated job that is not stored yet. */
export interface PreparedJob {
  readonly id: string | undefined;
  readonly json: string;
  readonly record: JobRecord;
}

/** The check and defaults that a `Queue` applies to the jobs that are added through it. */
export interface AddRules {
  readonly check: Check<unknown> | undefined;
  readonly defaults: JobDefaults | undefined;
}

/** The rules of each `Queue`, for the children that a handler adds to it. */
export const rulesOfQueues = new WeakMap<object, AddRules>();

/** The default of `valueBytesMax`. A store with a lower limit refuses the job itself. */
const dataBytesMax = 1_048_576;
const attemptsDefault = 5;
/** Steady adds would otherwise put a debounced job off forever. */
const debouncesMax = 10;

/**
 * Turns the arguments of `add` into a job. The types of the options are already checked. `where`
 * names the job in errors, such as `addMany: job 7`.
 *
 * @throws EngineError `INVALID_REQUEST`
 */
export function prepareJob(
  data: unknown,
  options: JobOptions,
  { check, defaults }: AddRules,
  { where, now }: { readonly where: string; readonly now: number },
): PreparedJob {
  if (data === undefined) {
    const advice = "pass null for a job without data";
    throw invalid(`${where}: data cannot be stored as JSON: it is undefined; ${advice}`);
  }
  const json = storableJson(data, `${where}: data`, dataBytesMax);
  try {
    // Check what the worker will see.
    if (check !== undefined) checked(check, JSON.parse(json));
  } catch (cause) {
    throw invalid(`${where}: data fails the queue's check: ${describeError(cause).message}`, cause);
  }
  const conflict = conflictIn(options);
  if (conflict !== undefined) throw invalid(`${where}: ${conflict}`);
  const given = options.runAt ?? undefined;
  const delayMs = options.debounceMs ?? options.delayMs ?? defaults?.delayMs ?? 0;
  const dueAt = Math.ceil(given === undefined ? now + delayMs : Number(given));
  // The worker's clock decides whether `runAt` has come.
  const runAt = dueAt > now || given !== undefined ? dueAt : undefined;
  const backoff = backoffOf(options.backoff ?? defaults?.backoff);
  const dedupe =
    (options.dedupe ?? undefined) === undefined ? undefined : dedupeOf(options, now, runAt);
  const deadline = options.deadline ? Math.max(0, options.deadline.getTime()) : undefined;
  return {
    id: options.id ?? undefined,
    json,
    record: {
      version: (dedupe ?? backoff?.fixedMs ?? deadline) === undefined ? PLAIN : EXTENDED,
      state: "waiting",
      key: "",
      bytes: Buffer.byteLength(json),
      priority: options.priority ?? defaults?.priority ?? 0,
      addedAt: now,
      attempts: 0,
      attemptsMax: options.attempts ?? defaults?.attempts ?? attemptsDefault,
      group: options.group ?? undefined,
      backoff,
      timeoutMs: options.timeoutMs ?? defaults?.timeoutMs ?? undefined,
      deadline,
      uniqueForMs: options.uniqueForMs ? Math.ceil(options.uniqueForMs) : undefined,
      trace: currentTrace(),
      runAt,
      dedupe,
    },
  };
}

/** Says which options contradict each other, if any do. */
function conflictIn(options: JobOptions): string | undefined {
  const { id, delayMs, runAt, dedupe, debounceMs, debounceMaxMs } = options;
  const has = (value: unknown): boolean => value !== undefined && value !== null;
  if (options.uniqueForMs && !has(id)) return "uniqueForMs needs an id";
  if ((runAt ?? dedupe ?? debounceMs ?? debounceMaxMs) === undefined) return undefined;
  if (has(delayMs) && has(runAt)) return "pass either delayMs or runAt, not both";
  if (has(dedupe) && has(id)) return "pass either id or dedupe, not both";
  if (has(debounceMs) && !has(dedupe)) return "debounceMs needs a dedupe key";
  if (has(debounceMs) && has(delayMs ?? runAt))
    return "debounceMs cannot be combined with delayMs or runAt";
  if (has(debounceMaxMs) && !(has(debounceMs) && debounceMaxMs! >= debounceMs!))
    return "debounceMaxMs needs a debounceMs that is no longer";
  return undefined;
}

function backoffOf(backoff: JobOptions["backoff"]): JobRecord["backoff"] {
  if (!backoff) return undefined;
  const { firstMs, maxMs, fixedMs } = backoff;
  return typeof fixedMs === "number" ? { fixedMs } : ({ firstMs, maxMs } as typeof backoff);
}

function dedupeOf(options: JobOptions, now: number, dueAt: number | undefined): Dedupe {
  const { dedupe, debounceMs, debounceMaxMs } = options;
  const latestAt = debounceMs
    ? Math.ceil(now + (debounceMaxMs ?? debouncesMax * debounceMs))
    : undefined;
  return { key: dedupe!, dueAt, latestAt };
}

/**
 * Returns a value as JSON. `what` names it in errors.
 *
 * @throws EngineError `INVALID_REQUEST` if JSON would lose part of it, or it is too large
 */
export function storableJson(value: unknown, what: string, bytesMax: number): string {
  let json: string;
  try {
    json = JSON.stringify(value, refuseLossy);
    if (json === undefined) throw new TypeError("its toJSON returns undefined");
  } catch (cause) {
    throw invalid(`${what} cannot be stored as JSON: ${describeError(cause).message}`, cause);
  }
  if (json.length * 3 <= bytesMax) return json;
  const bytes = Buffer.byteLength(json);
  if (bytes <= bytesMax) return json;
  const advice = "store it elsewhere and pass a reference";
  throw invalid(`${what} is ${bytes} bytes of JSON; the limit is ${bytesMax}, so ${advice}`);
}

function invalid(message: string, cause?: unknown): EngineError {
  return new EngineError("INVALID_REQUEST", message, cause === undefined ? {} : { cause });
}
