import { assertNever } from "../../../base/invariant.ts";
import type { Forest } from "../pages/forest.ts";
import { SessionTable } from "../sessions/session-table.ts";
import { keysMaxOf, type Lease } from "./lease.ts";
import { corruptLeases, type LeasePart } from "./lease-snapshot-reader.ts";
import { LeaseTable } from "./lease-table.ts";

/** Rebuilds leases and sessions from a snapshot. Key records come first and name their leases. */
export class LeaseRestoration {
  readonly #leases: LeaseTable;
  readonly #sessions = new SessionTable();
  /** Number of keys whose lease has not been read yet. */
  #unbound = 0;

  constructor(forest: Forest) {
    this.#leases = new LeaseTable(forest);
  }

  /** Notes that a key's record refers to this lease. */
  bind(id: number, key: string): void {
    this.#leases.keys.add(id, key);
    this.#unbound++;
  }

  /** Adds a record that the reader has validated. @throws EngineError `DATA_CORRUPTION` */
  add(part: LeasePart): void {
    switch (part.kind) {
      case "leaseState":
        if (part.ended !== undefined) return this.#leases.aliases.addEnded(part.ended);
        this.#leases.restoreClock(part.clock);
        return;
      case "lease":
        this.#addLease(part.lease);
        return;
      case "session":
        this.#sessions.begin(part.id, part.acknowledged, part.owner);
        return;
      case "outcome":
        this.#sessions.add(part.session, part.sequence, part.outcome);
        return;
      default:
        assertNever(part);
    }
  }

  /** @throws EngineError `DATA_CORRUPTION` if a key refers to a missing lease */
  finish(): { readonly leases: LeaseTable; readonly sessions: SessionTable } {
    if (this.#unbound !== 0) corruptLeases(`has ${this.#unbound} keys whose lease is missing`);
    return { leases: this.#leases, sessions: this.#sessions };
  }

  #addLease(lease: Lease): void {
    const keys = this.#leases.keys.count(lease.id);
    if (keys > keysMaxOf(lease) || (lease.own && keys !== 1)) {
      corruptLeases(`has an invalid number of keys (${keys}) for lease ${lease.id}`);
    }
    if (lease.alias !== undefined && this.#leases.aliases.idOf(lease.alias) !== undefined) {
      corruptLeases(`has two leases with the alias ${lease.alias}`);
    }
    this.#unbound -= keys;
    this.#leases.add(lease);
  }
}
