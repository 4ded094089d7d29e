/*
 * A task is one call of a job's handler. `acquireLock` has no function that a scope could enclose, so its
 * lock is assigned to the task that asked for it. That takes a scope around the whole handler.
 */
import {
  closeScope,
  type NestedScope,
  openRootScope,
  openScopes,
  runInScope,
  type Scope,
} from "./scopes.ts";

/** Calls and awaits `work` under a name that async stack traces show. */
type Frame = (work: () => unknown) => Promise<unknown>;

/** A lock or permit that its holder must release. */
interface TaskHold {
  readonly isHeld: boolean;
}

interface Shared {
  /** The numbers of tasks and of frames made so far. */
  tasks: number;
  frames: number;
  /** By the name of the task's frame. */
  readonly holds: Map<string, Scope[]>;
}

/** A lock that the task has started to acquire, perhaps in a function that it does not wait for. */
export const UNAWAITED_LOCK = "a lock that it may hold";

const prefix = "d-engine: task ";
const depthMax = 200;

/** A handler file or a development server may load another copy of this module. */
const sharedKey = Symbol.for("d-engine.tasks.2");
const globals = globalThis as { [sharedKey]?: Shared };
globals[sharedKey] ??= {
  tasks: 0,
  frames: 0,
  holds: new Map(),
};
const shared = globals[sharedKey];

/** Returns the name of the frame that called or awaits the current code, if a stack trace shows one. */
function callerFrame(): string | undefined {
  const { stackTraceLimit, prepareStackTrace } = Error;
  const trace: { stack?: unknown } = {};
  // Unlike an assignment, this does not throw if `Error` is frozen.
  Reflect.set(Error, "stackTraceLimit", depthMax);
  Reflect.set(Error, "prepareStackTrace", (_: unknown, sites: unknown) => sites);
  try {
    Error.captureStackTrace(trace);
    const sites: NodeJS.CallSite[] = Array.isArray(trace.stack) ? trace.stack : [];
    return sites.map((site) => site.getFunctionName() ?? "").find((n) => n.startsWith(prefix));
  } finally {
    Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
    Reflect.set(Error, "prepareStackTrace", prepareStackTrace);
  }
}

/**
 * Removes a task's frame from a stack trace, and the frames of its caller. They differ from run to run,
 * because a task has a scope only once the process has needed one.
 */
export function withoutTaskFrames(stack: string): string {
  return stack.replace(/\n +at (?:async )?(?:\w+\.)?d-engine: .*(?:\n +at .*)*/g, "");
}

/** Assigns a hold to the task that has asked for it, if any, and returns the hold. */
export function heldByCaller<Hold extends TaskHold | undefined>(hold: Hold): Hold {
  if (hold === undefined || shared.tasks === 0) return hold;
  const awaiting = callerFrame();
  const name = awaiting ?? (openScopes().find(({ owner }) => owner)?.owner as Task)?.name;
  if (name !== undefined) {
    const scope = {
      what: awaiting === undefined ? UNAWAITED_LOCK : "a lock",
      get isOpen() {
        return hold.isHeld;
      },
    };
    shared.holds.set(name, [...(shared.holds.get(name) ?? []).filter((one) => one.isOpen), scope]);
  }
  return hold;
}

/** There are no more of these than tasks that have run at once. */
const idleFrames: Frame[] = [];
const none: readonly Scope[] = [];

function newFrame(): Frame {
  const frame: Frame = async (work) => await work();
  return Object.defineProperty(frame, "name", { value: prefix + ++shared.frames });
}

/** One call of a user's function, such as a job's handler. */
export class Task {
  readonly #frame = idleFrames.pop() ?? newFrame();
  #scope: NestedScope | undefined;
  #isRunning = false;

  get name(): string {
    return this.#frame.name;
  }

  /** Calls `work` outside the caller's scopes. A worker may itself have been started under a lock. */
  start(work: () => unknown): Promise<unknown> {
    shared.tasks += 1;
    this.#scope = openRootScope("a task", this);
    this.#isRunning = true;
    return runInScope(this.#scope, this.#frame, work);
  }

  /** Whether the function has acquired a lock or permit that it has yet to release. */
  get isHolding(): boolean {
    return this.#holds.length > 0;
  }

  /** Whether the function is waiting for the current code. False if a stack trace does not show it. */
  get awaitsCaller(): boolean {
    return callerFrame() === this.name;
  }

  /** Returns the locks, transactions and steps that the current code runs under, innermost first. */
  enclosures(): Scope[] {
    const scopes: Scope[] = [];
    for (const scope of openScopes()) {
      // A limiter that several jobs share may call one job's function in the context of another.
      if (scope === this.#scope || (scope.owner ?? this) !== this) break;
      scopes.push(scope);
    }
    return shared.holds.size === 0 ? scopes : [...scopes, ...this.#holds];
  }

  /** Called when the function is no longer waited for, although it may never settle. */
  abandon(): void {
    if (!this.#isRunning) return;
    this.#isRunning = false;
    closeScope(this.#scope!);
  }

  /** Called once the function has settled. */
  end(): void {
    this.abandon();
    if (shared.holds.size > 0) shared.holds.delete(this.name);
    idleFrames.push(this.#frame);
  }

  get #holds(): readonly Scope[] {
    if (shared.holds.size === 0) return none;
    const held = shared.holds.get(this.name)?.filter(({ isOpen }) => isOpen) ?? none;
    if (held.length === 0) shared.holds.delete(this.name);
    return held;
  }
}
