/*
 * Finds out whether the calling code runs under one of our locks or transactions, so that a job does not
 * pause there (rule: no-pause-while-holding). Such code is called through a function with a known name,
 * which then appears in the async stack trace. AsyncLocalStorage would be simpler, but before Node.js 24
 * it slows down every promise in the process.
 */

/** Calls and awaits `work` under a name that `callerFrames` reports. */
export type Frame = <Argument, Result>(
  work: (argument: Argument) => Promise<Result> | Result,
  argument: Argument,
) => Promise<Result>;

/** A lock or permit that its holder must release. */
interface TaskHold {
  readonly isHeld: boolean;
}

interface Shared {
  /** The number of calls of `holding` in progress. */
  holding: number;
  /** The number of task frames made so far. */
  tasks: number;
  /** By the name of the task's frame. */
  readonly holds: Map<string, TaskHold[]>;
}

const prefix = "d-engine: ";
const taskPrefix = `${prefix}task `;
const depthMax = 200;

/** A handler file or a development server may load another copy of this module. */
const sharedKey = Symbol.for("d-engine.call-frames");
const globals = globalThis as { [sharedKey]?: Shared };
globals[sharedKey] ??= { holding: 0, tasks: 0, holds: new Map() };
const shared = globals[sharedKey];

/** Returns a frame for `enclosingFrame` to report as `what`. */
export function newFrame(what: string): Frame {
  const frame: Frame = async (work, argument) => await work(argument);
  return Object.defineProperty(frame, "name", { value: prefix + what });
}

function holding(what: string): Frame {
  const frame: Frame = async (work, argument) => {
    shared.holding += 1;
    try {
      return await work(argument);
    } finally {
      shared.holding -= 1;
    }
  };
  return Object.defineProperty(frame, "name", { value: prefix + what });
}

export const underLock = holding("a lock");
export const underTransaction = holding("a transaction");

/** Returns the names of our frames that called or await the current code, innermost first. */
function callerFrames(): string[] {
  const { stackTraceLimit, prepareStackTrace } = Error;
  const trace: { stack?: unknown } = {};
  // Unlike an assignment, this does not throw if `Error` is frozen.
  Reflect.set(Error, "stackTraceLimit", depthMax);
  Reflect.set(Error, "prepareStackTrace", (_: unknown, sites: unknown) => sites);
  try {
    Error.captureStackTrace(trace);
    const sites: NodeJS.CallSite[] = Array.isArray(trace.stack) ? trace.stack : [];
    return sites.map((site) => site.getFunctionName() ?? "").filter((n) => n.startsWith(prefix));
  } finally {
    Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
    Reflect.set(Error, "prepareStackTrace", prepareStackTrace);
  }
}

/** Removes the lines of a stack trace that name our frames, since those differ from run to run. */
export function withoutTaskFrames(stack: string): string {
  return stack.replace(/\n +at (?:async )?(?:\w+\.)?d-engine: .*/g, "");
}

/** Assigns a hold to the task that awaits it, if any, and returns the hold. */
export function heldByCaller<Hold extends TaskHold | undefined>(hold: Hold): Hold {
  if (hold === undefined || shared.tasks === 0) return hold;
  const task = callerFrames().find((name) => name.startsWith(taskPrefix));
  if (task === undefined) return hold;
  shared.holds.set(task, [...(shared.holds.get(task) ?? []).filter((one) => one.isHeld), hold]);
  return hold;
}

/** There are no more of these than tasks that have run at once. */
const idleFrames: Frame[] = [];

/** One call of a user's function, such as a job's handler, which must be made through `frame`. */
export class Task {
  readonly frame = idleFrames.pop() ?? newFrame(`task ${++shared.tasks}`);

  /** Whether the function has acquired a lock or permit that it has yet to release. */
  get isHolding(): boolean {
    if (shared.holds.size === 0) return false;
    if (shared.holds.get(this.frame.name)?.some((hold) => hold.isHeld)) return true;
    shared.holds.delete(this.frame.name);
    return false;
  }

  /** Whether the function is waiting for the current code. False if that cannot be determined. */
  get awaitsCaller(): boolean {
    return callerFrames().includes(this.frame.name);
  }

  /**
   * Returns the outermost thing that the current code runs under, such as "a lock". Frames of
   * `newFrame` are found only if `expectsFrame` is true.
   */
  enclosingFrame(expectsFrame: boolean): string | undefined {
    const names = expectsFrame || shared.holding > 0 ? callerFrames() : [];
    const name = names.reverse().find((one) => !one.startsWith(taskPrefix));
    return name?.slice(prefix.length) ?? (this.isHolding ? "a lock" : undefined);
  }

  /** Returns the frames that the current code runs under, innermost first. The task's own is "task". */
  frames(): string[] {
    return callerFrames().map((name) =>
      name === this.frame.name ? "task" : name.slice(prefix.length),
    );
  }

  /** Called once the function has settled. */
  end(): void {
    if (shared.holds.size > 0) shared.holds.delete(this.frame.name);
    idleFrames.push(this.frame);
  }
}
