import type { CallOptions } from "@d-engine/client";
import {
  CALL_CHECKS,
  checkOf,
  declareCall,
  declareOptions,
  type FieldChecks,
  isAnything,
  isArray,
  isFunction,
  isNumber,
  isObject,
  isOneOf,
  isOptions,
  isText,
} from "@d-engine/client/internal";
import { isCheck, isClient } from "@d-engine/coordination/internal";
import type {
  AddManyOptions,
  AddOptions,
  JobOptions,
  ListOptions,
  NewJob,
  QueueOptions,
  QueueSettings,
  Retention,
  WorkOptions,
} from "./job-types.js";

type ArgumentCheck = typeof isText;

export const PRIORITY_MAX = 1_000_000;
const dayMs = 24 * 3_600_000;
/** The last time that a `Date` can hold. */
const timeMax = 8.64e15;
const nameBytesMax = 400;

function isIntegerIn(min: number, max: number): ArgumentCheck {
  return checkOf(`an integer from ${min} to ${max}`, (value) => {
    return Number.isInteger(value) && Number(value) >= min && Number(value) <= max;
  });
}

function isDuration(min: number, maxDays: number): ArgumentCheck {
  return checkOf(`a number of milliseconds from ${min} to ${maxDays} days`, (value) => {
    return typeof value === "number" && value >= min && value <= maxDays * dayMs;
  });
}

/** Like `isOptions`, but anything other than an object is an error. */
function isNested<Options extends object>(fields: FieldChecks<Options>): ArgumentCheck {
  const checkFields = isOptions(fields);
  return (value, call, name) => {
    isObject(value, call, name);
    checkFields(value, `${call}: ${name}`, name);
  };
}

const isName = checkOf(`a string of 1 to ${nameBytesMax} bytes of valid Unicode`, (value) => {
  if (typeof value !== "string" || value === "" || /\p{Surrogate}/u.test(value)) return false;
  return Buffer.byteLength(value) <= nameBytesMax;
});
const isRunAt = checkOf("a valid Date, or milliseconds since the epoch", (value) => {
  const ms = value instanceof Date ? value.getTime() : value;
  return typeof ms === "number" && ms >= 0 && ms <= timeMax;
});
const isTransaction = checkOf("the tx of transact or onComplete", (value) => {
  return typeof value === "object" && value !== null && "attach" in value;
});
const isLimit = checkOf("a number, 0 or more, or Infinity", (value) => {
  return typeof value === "number" && value >= 0;
});
const isRetention = isNested<Retention>({ count: isLimit, forMs: isLimit });
const isRate: ArgumentCheck = (value, call, name) => {
  isObject(value, call, name);
  const { max, perMs } = value as { max?: unknown; perMs?: unknown };
  isIntegerIn(1, 100_000)(max, call, "rate.max");
  isIntegerIn(1, 365 * dayMs)(perMs, call, "rate.perMs");
};

const jobChecks: FieldChecks<JobOptions> = {
  id: isName,
  uniqueForMs: isDuration(0, 3_650),
  delayMs: isDuration(0, 36_500),
  runAt: isRunAt,
  priority: isIntegerIn(-PRIORITY_MAX, PRIORITY_MAX),
  group: isName,
  attempts: isIntegerIn(1, 1_000_000),
  backoff: isNested<NonNullable<JobOptions["backoff"]>>({
    firstMs: isDuration(0, 365),
    maxMs: isDuration(0, 365),
  }),
  timeoutMs: isDuration(1, 24),
};

export const checkQueue = declareCall("queue", {
  client: isClient,
  name: isText,
  options: isOptions<QueueOptions<unknown>>({ check: isCheck }),
});
export const checkAdd = declareOptions<AddOptions>("add", { ...jobChecks, tx: isTransaction });
export const checkAddMany = declareCall("addMany", {
  jobs: isArray,
  options: isOptions<AddManyOptions>({ tx: isTransaction }),
});
export const isNewJob = isNested<NewJob<unknown>>({ ...jobChecks, data: isAnything });
export const checkList = declareCall("list", {
  state: isOneOf("waiting", "delayed", "active", "completed", "failed"),
  options: isOptions<ListOptions>({ ...CALL_CHECKS, limit: isIntegerIn(1, 1_000), after: isText }),
});
export const checkCounts = declareOptions<CallOptions>("counts", CALL_CHECKS);
export const checkConfigure = declareCall("configure", {
  settings: isNested<QueueSettings>({
    concurrency: isIntegerIn(1, 1_000_000),
    rate: isRate,
    groupConcurrency: isIntegerIn(1, 1_000),
    jobsMax: isIntegerIn(1, 5_000_000),
    keep: isNested<NonNullable<QueueSettings["keep"]>>({
      completed: isRetention,
      failed: isRetention,
    }),
  }),
});
export const checkWork = declareCall("work", {
  handler: isFunction,
  options: isOptions<WorkOptions<unknown>>({
    concurrency: isIntegerIn(1, 10_000),
    ttlMs: isNumber,
    onError: isFunction,
  }),
});
export const checkClose = declareOptions<{ readonly timeoutMs?: number }>("close", {
  timeoutMs: isDuration(0, 24),
});
export const checkOnComplete = declareCall("onComplete", { write: isFunction });

const isCallOptions = isOptions<CallOptions>(CALL_CHECKS);

/** Checks the arguments of a method that takes a job's id. */
export function checkId(call: string, id: unknown, options?: CallOptions): void {
  isName(id, call, "id");
  isCallOptions(options, call, "options");
}
