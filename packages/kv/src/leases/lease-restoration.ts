import { assertNever } from "@d-engine/core";
import { SessionTable } from "../sessions/session-table.js";
import { keysMaxOf, type Lease } from "./lease.js";
import { LeaseAliases } from "./lease-aliases.js";
import { LeaseKeys } from "./lease-keys.js";
import { corruptLeases, type LeasePart } from "./lease-snapshot-reader.js";
import { LeaseTable } from "./lease-table.js";

/** Rebuilds leases and sessions from a snapshot. Key records come first and name their leases. */
export class LeaseRestoration {
  readonly #keys = new LeaseKeys();
  readonly #aliases = new LeaseAliases();
  readonly #sessions = new SessionTable();
  #leases: LeaseTable | undefined;
  /** Number of keys whose lease has not been read yet. */
  #unbound = 0;

  /** Notes that a key's record refers to this lease. */
  bind(id: number, key: string): void {
    this.#keys.add(id, key);
    this.#unbound++;
  }

  /** Adds a record that the reader has validated. @throws EngineError `DATA_CORRUPTION` */
  add(part: LeasePart): void {
    switch (part.kind) {
      case "leaseState":
        if (part.ended !== undefined) return this.#aliases.addEnded(part.ended);
        this.#leases = new LeaseTable(part.clock, this.#keys, this.#aliases);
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
    return { leases: this.#table(), sessions: this.#sessions };
  }

  #addLease(lease: Lease): void {
    const keys = this.#keys.count(lease.id);
    if (keys > keysMaxOf(lease) || (lease.own && keys !== 1)) {
      corruptLeases(`has an invalid number of keys (${keys}) for lease ${lease.id}`);
    }
    if (lease.alias !== undefined && this.#aliases.idOf(lease.alias) !== undefined) {
      corruptLeases(`has two leases with the alias ${lease.alias}`);
    }
    this.#unbound -= keys;
    this.#table().add(lease);
  }

  #table(): LeaseTable {
    this.#leases ??= new LeaseTable(undefined, this.#keys, this.#aliases);
    return this.#leases;
  }
}
