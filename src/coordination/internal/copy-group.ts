import { AsyncLocalStorage } from "node:async_hooks";
import type { EngineError } from "../../base/errors.ts";
import { inCleanContext, ownStorages } from "../../client/api/clean-context.ts";

/** Stops a worker, schedule or leader task. Resolves when its work has ended, and never rejects. */
export type StopCopy = (reason: EngineError, timeoutMs?: number) => Promise<unknown>;

/** Collects the workers, schedules and leader tasks that a function starts, to stop them together. */
export class CopyGroup {
  readonly #members = new Set<StopCopy>();
  readonly #context = new AsyncLocalStorage<true>();
  readonly #stopped = new AbortController();

  /** Returns the innermost group whose function is the caller. */
  static current(): CopyGroup | undefined {
    return [...collecting()].reverse().find((group) => group.isCaller);
  }

  get isCaller(): boolean {
    return this.#context.getStore() === true;
  }

  get signal(): AbortSignal {
    return this.#stopped.signal;
  }

  /** Calls `start` in a clean context, which the timers and the workers of other libraries then inherit. */
  async collect(start: () => unknown): Promise<void> {
    this.#beginCollecting();
    try {
      await inCleanContext(() => this.#context.run(true, start));
    } finally {
      this.#endCollecting();
    }
  }

  /** Runs a call that `start` has made, but that had to wait for its client. */
  resume(call: () => void): void {
    const wasCollecting = collecting().has(this);
    this.#beginCollecting();
    try {
      this.#context.run(true, call);
    } finally {
      if (!wasCollecting) this.#endCollecting();
    }
  }

  #beginCollecting(): void {
    collecting().add(this);
    ownStorages.add(this.#context);
  }

  #endCollecting(): void {
    collecting().delete(this);
    ownStorages.delete(this.#context);
    // A context slows down every promise of the process while it is enabled.
    this.#context.disable();
  }

  add(member: StopCopy): void {
    this.#members.add(member);
  }

  has(member: StopCopy): boolean {
    return this.#members.has(member);
  }

  delete(member: StopCopy): void {
    this.#members.delete(member);
  }

  async stop(reason: EngineError, timeoutMs: number): Promise<void> {
    const ends = [...this.#members].map((stop) => stop(reason, timeoutMs));
    this.#stopped.abort(reason);
    await Promise.all(ends);
  }
}

/** Shared by all copies of this module, which a bundler may duplicate. */
function collecting(): Set<CopyGroup> {
  const key = Symbol.for("d-engine.copy-groups");
  const shared = globalThis as { [key]?: Set<CopyGroup> };
  shared[key] ??= new Set();
  return shared[key];
}
