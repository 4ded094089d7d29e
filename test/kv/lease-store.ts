import type { LogIndex } from "../../src/base/ids.ts";
import { expireInParts } from "../../src/store/kv/leases/expire.ts";
import { applyLeaseGrant } from "../../src/store/kv/leases/lease-grant.ts";
import { applyLeaseKeepAlive } from "../../src/store/kv/leases/lease-keep-alive.ts";
import { leaseRevokeInParts } from "../../src/store/kv/leases/lease-revoke.ts";
import type { LeaseStore } from "../../src/store/kv/leases/lease-store.ts";
import { LeaseTable } from "../../src/store/kv/leases/lease-table.ts";
import { runToCompletion } from "../../src/store/kv/parts.ts";
import { SessionTable } from "../../src/store/kv/sessions/session-table.ts";
import type { WriteOutcome } from "../../src/store/kv/write-outcome.ts";
import type { LeaseDeadline } from "../../src/wire/codec/kv-command.ts";

/** A minimal store for lease commands: it only tracks each key's lease. */
export class LeaseStoreTwin implements LeaseStore {
  readonly leases: LeaseTable;
  readonly sessions: SessionTable;
  readonly bound = new Map<string, number>();
  revision = 0;
  index = 0;
  /** The keys of each removal, in order. */
  readonly removals: (readonly string[])[] = [];
  #removed: string[] = [];

  constructor(leases = new LeaseTable(), sessions = new SessionTable()) {
    this.leases = leases;
    this.sessions = sessions;
  }

  removeKeys(keys: readonly string[]): void {
    this.#removed.push(...keys);
    for (const key of keys) this.#unbind(key);
  }

  commit(): void {
    if (this.#removed.length === 0) return;
    this.revision++;
    this.removals.push(this.#removed);
    this.#removed = [];
  }

  at(nowMs: number): this {
    this.leases.advance(nowMs);
    return this;
  }

  grant(ttlMs: number, { id = 0, session = false } = {}): WriteOutcome {
    const command = { kind: "leaseGrant", id, ttlMs, session } as const;
    return applyLeaseGrant(this, command, ++this.index as LogIndex);
  }

  keepAlive(id: number): WriteOutcome {
    return applyLeaseKeepAlive(this, { kind: "leaseKeepAlive", id });
  }

  revoke(id: number): WriteOutcome {
    return runToCompletion(leaseRevokeInParts(this, { kind: "leaseRevoke", id }));
  }

  expire(...leases: LeaseDeadline[]): WriteOutcome {
    return runToCompletion(expireInParts(this, { kind: "expire", leases }));
  }

  /** Applies the expiry that a leader would propose now. */
  expireDue(): WriteOutcome | undefined {
    const command = this.leases.expiredAt(this.leases.nowMs);
    return command === undefined ? undefined : runToCompletion(expireInParts(this, command));
  }

  /** Puts `key` with `lease`, or with no lease for 0. */
  put(key: string, lease = 0): void {
    this.#unbind(key);
    this.#bind(key, lease);
  }

  putWithTtl(key: string, ttlMs: number): number {
    this.#unbind(key);
    const { id } = this.leases.grantOwn(ttlMs);
    this.#bind(key, id);
    return id;
  }

  #bind(key: string, lease: number): void {
    this.revision++;
    this.bound.set(key, lease);
    if (lease !== 0) this.leases.attach(lease, key);
  }

  #unbind(key: string): void {
    const lease = this.bound.get(key) ?? 0;
    if (lease !== 0) this.leases.detach(lease, key);
    this.bound.delete(key);
  }
}
