import { isEngineError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports/clock.ts";
import { Lease } from "../../wire/proto/etcd.ts";
import type { EtcdClient } from "./etcd-client.ts";
import { Notifier } from "./notifier.ts";
import type { Revision } from "./revision-feed.ts";
import { isDelete } from "./revision-txn.ts";

/** TTL in seconds for a lease that has already ended in etcd. Its keys are about to be deleted. */
const endedTtl = 60n;
/** How often to check for leases that need renewal. */
const renewCheckMs = 250;
const tidyEveryMs = 60_000;
const noLeases = { leases: [] };

/**
 * Mirrors etcd's leases in d-engine. A lease expiring in d-engine would use up a revision that etcd
 * does not have, so the mirror renews all leases until their owners take over.
 */
export class LeaseMirror {
  readonly #source: EtcdClient;
  readonly #target: EtcdClient;
  readonly #clock: Clock;
  /** When each of the target's leases is next due for renewal. */
  readonly #dueMs = new Map<bigint, number>();

  #tidyMs = 0;

  constructor(source: EtcdClient, target: EtcdClient, clock: Clock) {
    this.#source = source;
    this.#target = target;
    this.#clock = clock;
  }

  /** Keeps the target's leases alive until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const bell = new Notifier(this.#clock);
    signal.addEventListener("abort", () => bell.notify(), { once: true });
    let isBegun = false;
    while (!signal.aborted) {
      try {
        const { leases } = isBegun
          ? noLeases
          : await this.#target.ask(Lease.method.leaseLeases, {});
        await this.#renew([...leases.map(({ ID }) => ID), ...this.#due()]);
        isBegun = true;
      } catch (error) {
        // The follower reports connection problems, and renewal is retried before leases expire.
        if (!isEngineError(error)) throw error;
      }
      await bell.wait(renewCheckMs);
    }
  }

  /** Ensures that the target has every lease that the keys in these revisions are attached to. */
  async prepare(revisions: readonly Revision[]): Promise<void> {
    const needed = new Set<bigint>();
    for (const { changes } of revisions) {
      for (const change of changes) {
        const { lease } = change.kv;
        if (!isDelete(change) && lease !== 0n && !this.#dueMs.has(lease)) needed.add(lease);
      }
    }
    await this.#grant([...needed]);
  }

  /** Periodically removes leases that have ended in etcd, so that they do not pile up. */
  async tidy(): Promise<void> {
    if (this.#clock.nowMs() >= this.#tidyMs) await this.compare();
  }

  /**
   * Grants the leases that exist only in etcd, and revokes those that exist only on the target
   * unless they still have keys.
   */
  async compare(): Promise<void> {
    const { leases } = await this.#source.ask(Lease.method.leaseLeases, {});
    const there = new Set(leases.map(({ ID }) => ID));
    await this.#grant([...there].filter((id) => !this.#dueMs.has(id)));
    for (const id of [...this.#dueMs.keys()].filter((known) => !there.has(known))) {
      const { keys } = await this.#target.ask(Lease.method.leaseTimeToLive, { ID: id, keys: true });
      // The revision that deletes these keys has not been replayed yet.
      if (keys.length > 0) continue;
      await this.#target.ask(Lease.method.leaseRevoke, { ID: id }).catch(unlessGone);
      this.#dueMs.delete(id);
    }
    this.#tidyMs = this.#clock.nowMs() + tidyEveryMs;
  }

  /** Renews every lease to its full TTL. */
  async renewAll(): Promise<void> {
    await this.#renew([...this.#dueMs.keys()]);
  }

  async #grant(ids: readonly bigint[]): Promise<void> {
    await inGroups(ids, async (id) => {
      const status = await this.#source.ask(Lease.method.leaseTimeToLive, { ID: id });
      const ttl = status.grantedTTL > 0n ? status.grantedTTL : endedTtl;
      await this.#target.ask(Lease.method.leaseGrant, { ID: id, TTL: ttl }).catch((error) => {
        if (!isEngineError(error) || !/lease already exists/.test(error.message)) throw error;
      });
      this.#granted(id, ttl);
    });
  }

  async #renew(ids: readonly bigint[]): Promise<void> {
    if (ids.length === 0) return;
    const messages = await this.#target.open(Lease.method.leaseKeepAlive);
    try {
      for (const ID of ids) messages.send({ ID });
      for (const _ of ids) {
        const event = await messages.next();
        // The next check retries; there are several checks before a lease expires.
        if (event.kind === "failed") return;
        const { ID: id, TTL: ttl } = event.message;
        if (ttl > 0n) this.#granted(id, ttl);
        else this.#dueMs.delete(id);
      }
    } finally {
      messages.cancel();
    }
  }

  #due(): readonly bigint[] {
    const nowMs = this.#clock.nowMs();
    return [...this.#dueMs].filter(([, dueMs]) => dueMs <= nowMs).map(([id]) => id);
  }

  #granted(id: bigint, ttl: bigint): void {
    this.#dueMs.set(id, this.#clock.nowMs() + Number(ttl) * 300);
  }
}

function unlessGone(error: unknown): void {
  if (!isEngineError(error) || !/lease not found/.test(error.message)) throw error;
}

/** Calls `ask` for each item, with limited concurrency. */
async function inGroups<Item>(
  items: readonly Item[],
  ask: (item: Item) => Promise<void>,
): Promise<void> {
  for (let at = 0; at < items.length; at += groupSize) {
    await Promise.all(items.slice(at, at + groupSize).map(ask));
  }
}

const groupSize = 64;
