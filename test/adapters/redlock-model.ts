import { ExecutionError, ResourceLockedError } from "../../src/adapters/redlock/index.ts";

export interface ModelLock {
  expiration: number;
  extend(duration: number): Promise<ModelLock>;
  release(): Promise<unknown>;
}

/** What callers can observe of redlock 5 on a single Redis that responds at once. */
export class RedlockModel {
  readonly #held = new Map<string, { readonly owner: symbol; readonly untilMs: number }>();
  readonly #nowMs: () => number;
  readonly #retryCount: number;
  readonly #driftFactor: number;

  constructor(nowMs: () => number, settings: { retryCount?: number; driftFactor?: number }) {
    this.#nowMs = nowMs;
    this.#retryCount = settings.retryCount ?? 10;
    this.#driftFactor = settings.driftFactor ?? 0.01;
  }

  async acquire(resources: readonly string[], duration: number): Promise<ModelLock> {
    this.#expectOwner(resources, undefined);
    return this.#hold(resources, Symbol(), duration);
  }

  #hold(resources: readonly string[], owner: symbol, duration: number): ModelLock {
    const untilMs = this.#nowMs() + duration;
    for (const resource of resources) this.#held.set(resource, { owner, untilMs });
    const lock: ModelLock = {
      expiration: untilMs - Math.round(this.#driftFactor * duration) - 2,
      extend: async (longer) => {
        if (lock.expiration < this.#nowMs()) throw new ExecutionError("expired", []);
        this.#expectOwner(resources, owner);
        lock.expiration = 0;
        return this.#hold(resources, owner, longer);
      },
      release: async () => {
        lock.expiration = 0;
        this.#expectOwner(resources, owner);
        for (const resource of resources) this.#held.delete(resource);
      },
    };
    return lock;
  }

  #expectOwner(resources: readonly string[], owner: symbol | undefined): void {
    const ownerOf = (resource: string) => {
      const held = this.#held.get(resource);
      return held !== undefined && held.untilMs > this.#nowMs() ? held.owner : undefined;
    };
    if (resources.every((resource) => ownerOf(resource) === owner)) return;
    const stats = { votesAgainst: new Map([["redis", new ResourceLockedError()]]) };
    const length = Math.max(1, Math.ceil(this.#retryCount + 1) || 1);
    throw new ExecutionError(
      "no quorum",
      Array.from({ length }, async () => stats as never),
    );
  }
}
