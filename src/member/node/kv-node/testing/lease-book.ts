import type { ExpireCommand, LeaseDeadline } from "../../../../wire/codec/kv-command.ts";
import type { MaintenanceCommand, TimedStore } from "../timed-store.ts";

const leasesPerCommand = 256;

/** A fake store that holds only leases and applies maintenance commands. */
export class LeaseBook implements TimedStore {
  revision = 0;
  oldestRevision = 1;
  wantsCompaction: number | undefined;
  needsRevision = false;
  /** Expired leases, in log order. */
  readonly ended: number[] = [];
  readonly #deadlines = new Map<number, number>();

  get leaseCount(): number {
    return this.#deadlines.size;
  }

  get nextDeadlineMs(): number | undefined {
    return this.leaseCount === 0 ? undefined : Math.min(...this.#deadlines.values());
  }

  grant(id: number, deadlineMs: number): void {
    this.#deadlines.set(id, deadlineMs);
  }

  expiredAt(nowMs: number, after?: LeaseDeadline): ExpireCommand | undefined {
    const due = [...this.#deadlines]
      .map(([id, deadlineMs]) => ({ id, deadlineMs }))
      .filter((lease) => lease.deadlineMs <= nowMs && isAfter(lease, after))
      .sort((a, b) => a.deadlineMs - b.deadlineMs || a.id - b.id)
      .slice(0, leasesPerCommand);
    return due.length === 0 ? undefined : { kind: "expire", leases: due };
  }

  compactionDue(): number | undefined {
    return this.wantsCompaction;
  }

  reclaim(): boolean {
    return false;
  }

  apply(command: MaintenanceCommand): void {
    if (command.kind === "compact") this.oldestRevision = command.revision;
    if (command.kind !== "expire") return;
    for (const { id, deadlineMs } of command.leases) {
      if (this.#deadlines.get(id) !== deadlineMs) continue;
      this.#deadlines.delete(id);
      this.ended.push(id);
    }
  }
}

function isAfter(lease: LeaseDeadline, after: LeaseDeadline | undefined): boolean {
  if (after === undefined) return true;
  const difference = lease.deadlineMs - after.deadlineMs || lease.id - after.id;
  return difference > 0;
}
