import { isDate } from "node:util/types";
import {
  checkOf,
  type FieldChecks,
  isAnything,
  isArray,
  isBoolean,
  isFunction,
  isNumber,
  isObject,
  isOneOf,
  isOptions,
  isText,
} from "../../client/api/arguments/checks.ts";
import { declareCall, declareOptions } from "../../client/api/arguments/declare-call.ts";
import { CALL_CHECKS, type CallOptions } from "../../client/api/client-types.ts";
import { isCheck, isClient } from "../../coordination/recipe-checks.ts";
import type {
  ChildJob,
  ChildOptions,
  StepDefaults,
  StepOptions,
  WaitForOptions,
} from "./handler-types.ts";
import type {
  AddManyOptions,
  AddOptions,
  CancelOptions,
  ChangeOptions,
  FollowOptions,
  GroupLimits,
  JobDefaults,
  JobOptions,
  ListOptions,
  NewJob,
  PostOptions,
  QueueOptions,
  QueueSettings,
  Retention,
  RetryOptions,
} from "./job-types.ts";
import type { OutputOptions } from "./output-types.ts";
import type { JobScheduleOptions, SchedulesOptions } from "./schedule-types.ts";
import type { BatchOptions, WorkOptions } from "./worker-types.ts";

type ArgumentCheck = typeof isText;

export const PRIORITY_MAX = 1_000_000;
const dayMs = 24 * 3_600_000;
/** The last time that a `Date` can hold. */
export const TIME_MAX = 8.64e15;
const nameBytesMax = 400;
const childrenMax = 100_000;

export function isIntegerIn(min: number, max: number): ArgumentCheck {
  return checkOf(`an integer from ${min} to ${max}`, (value) => {
    return Number.isInteger(value) && Number(value) >= min && Number(value) <= max;
  });
}

function isDuration(min: number, maxDays: number): ArgumentCheck {
  return checkOf(`a number of milliseconds from ${min} to ${maxDays} days`, (value) => {
    return typeof value === "number" && value >= min && value <= maxDays * dayMs;
  });
}

/** Like `isOptions`, but the object is required, and errors name it. */
function isNested<Options extends object>(fields: FieldChecks<Options>): ArgumentCheck {
  const checkFields = isOptions(fields);
  return (value, call, name) => {
    isObject(value, call, name);
    checkFields(value, `${call}: ${name}`, name);
  };
}

export const isName = checkOf(
  `a string of 1 to ${nameBytesMax} bytes of valid Unicode`,
  (value) => {
    if (typeof value !== "string" || value === "" || /\p{Surrogate}/u.test(value)) return false;
    return Buffer.byteLength(value) <= nameBytesMax;
  },
);
const isRunAt = checkOf("a valid Date, or milliseconds since the epoch", (value) => {
  const ms = value instanceof Date ? value.getTime() : value;
  return typeof ms === "number" && ms >= 0 && ms <= TIME_MAX;
});
const isDeadline = checkOf("a valid Date", (value) => {
  return isDate(value) && !Number.isNaN(value.getTime());
});
const isTransaction = checkOf("the tx of transact or onComplete", (value) => {
  return typeof value === "object" && value !== null && "attach" in value;
});
const isLimit = checkOf("a number, 0 or more, or Infinity", (value) => {
  return typeof value === "number" && value >= 0;
});
const isRetention = isNested<Retention>({ count: isLimit, forMs: isLimit });
const isRateShape = isNested({ max: isAnything, perMs: isAnything });
const isRate: ArgumentCheck = (value, call, name) => {
  isRateShape(value, call, name);
  const { max, perMs } = value as { max?: unknown; perMs?: unknown };
  isIntegerIn(1, 100_000)(max, call, "rate.max");
  isIntegerIn(1, 365 * dayMs)(perMs, call, "rate.perMs");
};

const isDelay = isDuration(0, 36_500);
const isRetryDelay = isDuration(0, 365);
const isBackoffShape = isNested<NonNullable<JobOptions["backoff"]>>({
  firstMs: isRetryDelay,
  maxMs: isRetryDelay,
  fixedMs: isRetryDelay,
});
const isOneBackoff = checkOf("either { fixedMs } or { firstMs, maxMs }", (value) => {
  const { firstMs, maxMs, fixedMs } = value as NonNullable<JobOptions["backoff"]>;
  return (fixedMs ?? undefined) === undefined || (firstMs ?? maxMs ?? undefined) === undefined;
});
export const isState = isOneOf("waiting", "delayed", "active", "completed", "failed");

const attemptChecks: FieldChecks<StepDefaults> = {
  attempts: isIntegerIn(1, 1_000_000),
  backoff: (value, call, name) => {
    isBackoffShape(value, call, name);
    isOneBackoff(value, call, name);
  },
  timeoutMs: isDuration(1, 24),
};
const defaultChecks: FieldChecks<JobDefaults> = {
  delayMs: isDelay,
  priority: isIntegerIn(-PRIORITY_MAX, PRIORITY_MAX),
  ...attemptChecks,
};
const childChecks: FieldChecks<ChildOptions> = {
  ...defaultChecks,
  runAt: isRunAt,
  group: isName,
  deadline: isDeadline,
};
const jobChecks: FieldChecks<JobOptions> = {
  ...childChecks,
  id: isName,
  uniqueForMs: isDuration(0, 3_650),
  dedupe: isName,
  debounceMs: isRetryDelay,
  debounceMaxMs: isRetryDelay,
};

export const checkQueue = declareCall("queue", {
  client: isClient,
  name: isText,
  options: isOptions<QueueOptions<unknown>>({
    check: isCheck,
    schema: isCheck,
    defaults: isNested<JobDefaults>(defaultChecks),
  }),
});
export const checkAdd = declareOptions<AddOptions>("add", { ...jobChecks, tx: isTransaction });
export const checkAddMany = declareCall("addMany", {
  jobs: isArray,
  options: isOptions<AddManyOptions>({ tx: isTransaction }),
});
export const isNewJob = isNested<NewJob<unknown>>({ ...jobChecks, data: isAnything });
const FAILURE_KEY = /^f-[\da-f]{12}$/;
export const isFailureKey = checkOf("the key of a group of failures", (value) => {
  return typeof value === "string" && FAILURE_KEY.test(value);
});
export const PAGE_CHECKS = {
  ...CALL_CHECKS,
  limit: isIntegerIn(1, 1_000),
  after: isText,
  explain: isBoolean,
};
export const isListOptions = isOptions<ListOptions>({
  ...PAGE_CHECKS,
  group: isName,
  only: isOneOf("backoff", "planned"),
  failure: isFailureKey,
});
export const checkList = declareCall("list", { state: isState, options: isListOptions });
export const checkCounts = declareOptions<CallOptions>("counts", CALL_CHECKS);
export const checkHistory = declareOptions<CallOptions>("history", CALL_CHECKS);
const isGroupConcurrency = isIntegerIn(1, 1_000);
const isGroupLimits = isNested<GroupLimits>({ concurrency: isGroupConcurrency, rate: isRate });
const checkSettings = declareCall("configure", {
  settings: isNested<QueueSettings>({
    concurrency: isIntegerIn(1, 1_000_000),
    rate: isRate,
    group: isGroupLimits,
    groupConcurrency: isGroupConcurrency,
    jobsMax: isIntegerIn(1, 5_000_000),
    stepsMax: isIntegerIn(1, 1_000_000),
    keep: isNested<NonNullable<QueueSettings["keep"]>>({
      completed: isRetention,
      failed: isRetention,
    }),
  }),
});

/** Checks the argument of `configure`. */
export function checkConfigure(settings: QueueSettings): void {
  checkSettings({ settings });
  const { concurrency } = settings.group ?? {};
  if (concurrency === undefined) return;
  // Elsewhere, `null` removes a limit. Groups always have this one.
  isGroupConcurrency(concurrency, "configure", "group.concurrency");
  const isSame = checkOf("left out if group.concurrency is set", (value) => value === concurrency);
  isSame(settings.groupConcurrency ?? concurrency, "configure", "groupConcurrency");
}

export const checkSchedule = declareCall("schedule", {
  id: isName,
  cron: isText,
  options: isOptions<JobScheduleOptions>({
    ...attemptChecks,
    priority: defaultChecks.priority,
    group: isName,
    timezone: isText,
    missed: isOneOf("run", "skip"),
    graceMs: checkOf("a positive number of milliseconds, or Infinity", (value) => {
      return typeof value === "number" && value > 0;
    }),
    tx: isTransaction,
  }),
});
export const checkSchedules = declareOptions<SchedulesOptions>("schedules", {
  ...CALL_CHECKS,
  limit: PAGE_CHECKS.limit,
  after: isText,
});
const isErrorClasses = checkOf("a list of classes that extend Error", (value) => {
  return Array.isArray(value) && value.every((one) => typeof one === "function" && one.prototype);
});
const isInlineHandler = checkOf(
  "a function if errors is set; a file exports its errors",
  (value) => {
    return typeof value === "function";
  },
);
const workChecks: FieldChecks<Omit<BatchOptions<unknown>, "size" | "waitMs">> = {
  concurrency: isIntegerIn(1, 10_000),
  ttlMs: isNumber,
  onError: isFunction,
  onFailed: isFunction,
  backoff: isFunction,
  replace: isBoolean,
};
const checkWorkArguments = declareCall("work", {
  handler: checkOf("a function, or the path or file: URL of a module", (value) => {
    if (typeof value === "string") return value !== "";
    return typeof value === "function" || Object(value).protocol === "file:";
  }),
  options: isOptions<WorkOptions<unknown>>({
    ...workChecks,
    isolation: isOneOf("thread", "process"),
    stepDefaults: isNested<StepDefaults>(attemptChecks),
    checkReplay: isBoolean,
    errors: isErrorClasses,
  }),
});
const isFileToIsolate = checkOf("the path or URL of a file if isolation is set", (value) => {
  return typeof value !== "function";
});

/** Checks the arguments of `work`. */
export function checkWork(
  handler: unknown,
  options?: Pick<WorkOptions<never>, "isolation" | "errors">,
): void {
  checkWorkArguments({ handler, options });
  if (options?.isolation) isFileToIsolate(handler, "work", "handler");
  if (options?.errors) isInlineHandler(handler, "work", "handler");
}

const isBatchSize = isIntegerIn(1, 1_000);
export const checkWorkInBatches = declareCall("workInBatches", {
  handler: isFunction,
  options: isNested<BatchOptions<unknown>>({
    ...workChecks,
    size: isAnything,
    waitMs: isIntegerIn(0, 60_000),
  }),
  size: isBatchSize,
});
export const checkBackoffResult = declareCall("backoff", {
  result: (value, call, name) => value === undefined || isRetryDelay(value, call, name),
});
export const checkRetryLater = declareCall("RetryLater", {
  delayMs: isRetryDelay,
  options: isOptions<{ readonly pauseQueue?: boolean }>({ pauseQueue: isBoolean }),
});
export const checkClose = declareOptions<{ readonly timeoutMs?: number }>("close", {
  timeoutMs: isDuration(0, 24),
});
export const checkOnComplete = declareCall("onComplete", { write: isFunction });

const methods: Readonly<Record<string, string>> = { signal: "waitFor", message: "receive" };

export function checkStepName(kind: string, name: unknown): void {
  isName(name, methods[kind] ?? kind, "name");
}

export const checkStep = declareCall("step", {
  work: isFunction,
  options: isOptions<StepOptions<unknown>>({
    ...attemptChecks,
    onComplete: isFunction,
    undo: isFunction,
  }),
});
/** A negative delay is over. */
const isWaitTime = checkOf("a number of milliseconds, up to 36500 days", (value) => {
  return Number.isFinite(value) && Number(value) <= 36_500 * dayMs;
});
export const checkSleep = declareCall("sleep", { delayMs: isWaitTime });
export const checkSleepUntil = declareCall("sleepUntil", {
  date: checkOf(
    "a valid Date, milliseconds since the epoch, or an ISO 8601 time with a zone",
    (value) => {
      // A step returns a date as such a string.
      const isIso =
        typeof value === "string" && /^\d{4}-\d\d-\d\dT.*(?:Z|[+-]\d\d:\d\d)$/.test(value);
      const isTime = isIso || isDate(value) || typeof value === "number";
      return isTime && !Number.isNaN(new Date(value as number).getTime());
    },
  ),
});
const isWaitForOptions = isOptions<WaitForOptions>({ timeoutMs: isWaitTime });

export function checkWaitOptions(call: string, options: unknown): void {
  isWaitForOptions(options, call, "options");
}

const isQueue = checkOf("a Queue, or the name of one", (value) => {
  return typeof value === "string" || typeof Object(value).addMany === "function";
});
export const checkChild = declareCall("child", {
  name: isName,
  queue: isQueue,
  options: isOptions<ChildOptions>(childChecks),
});
const isFewEnough = checkOf(`at most ${childrenMax} jobs`, (value) => {
  return (value as unknown[]).length <= childrenMax;
});
export const checkChildren = declareCall("children", {
  name: isName,
  queue: isQueue,
  jobs: (value, call, name) => {
    isArray(value, call, name);
    isFewEnough(value, call, name);
  },
  options: isOptions<{ readonly allSettled?: boolean }>({ allSettled: isBoolean }),
});
export const isChildJob = isNested<ChildJob<unknown>>({ ...childChecks, data: isAnything });

const isChangeOptions = isOptions<ChangeOptions>({ tx: isTransaction });
export const checkSend = declareCall("send", {
  id: isName,
  name: isName,
  options: isChangeOptions,
});
export const checkPost = declareCall("post", {
  id: isName,
  options: isOptions<PostOptions>({ tx: isTransaction, id: isName }),
});
export const checkCancel = declareCall("cancel", {
  id: isName,
  options: isOptions<CancelOptions>({ tx: isTransaction, graceful: isBoolean }),
});
export const checkRetry = declareCall("retry", {
  id: isName,
  options: isOptions<RetryOptions>({
    fromStep: (value, call, name) => {
      for (const step of [value].flat()) isName(step, call, name);
    },
  }),
});
export const checkCancelAll = declareCall("cancelAll", {
  state: isOneOf("waiting", "delayed", "active"),
});
export const checkRemoveAll = declareCall("removeAll", { state: isState });
const isFollowOptions = isOptions<FollowOptions>({ signal: CALL_CHECKS.signal });
export const checkFollow = declareCall("follow", { id: isName, options: isFollowOptions });
export const checkOutput = declareCall("output", {
  id: isName,
  options: isOptions<OutputOptions>({
    signal: CALL_CHECKS.signal,
    follow: isBoolean,
    after: checkOf("the cursor of an output event", (value) => {
      return typeof value === "string" && /^[a-k][\da-z]{1,11}-[a-k][\da-z]{1,11}$/.test(value);
    }),
  }),
});
export const checkEvents = declareCall("events", { options: isFollowOptions });

/** Checks the arguments of a method that changes one job. */
export function checkChange(call: string, id: unknown, options?: ChangeOptions): void {
  isName(id, call, "id");
  isChangeOptions(options, call, "options");
}

const isCallOptions = isOptions<CallOptions>(CALL_CHECKS);

/** Checks the arguments of a method that takes a job's id. */
export function checkId(call: string, id: unknown, options?: CallOptions): void {
  isName(id, call, "id");
  isCallOptions(options, call, "options");
}
