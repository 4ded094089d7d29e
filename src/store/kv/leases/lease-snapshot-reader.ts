import { EngineError } from "../../../base/errors.ts";
import type { SnapshotRecord } from "../../../raft/ports/state-machine.ts";
import { Reader } from "../../../wire/codec/reader.ts";
import { readOutcome, readSession, type StoredSession } from "../sessions/session-codec.ts";
import type { StoredOutcome } from "../sessions/stored-outcome.ts";
import { isAlias, type Lease, OWN_LEASE_IDS_FROM } from "./lease.ts";
import type { EndedLease } from "./lease-aliases.ts";
import { readEndedLease, readLease, readLeaseState } from "./lease-codec.ts";
import { LEASE_NAMESPACE } from "./lease-snapshot.ts";
import type { LeaseClock } from "./lease-table.ts";
import { numberedKey, numbersOf } from "./numbered-key.ts";

/** The contents of one lease or session record in a snapshot. */
export type LeasePart =
  /**
   * If `ended` is set, the record is an ended lease, which precedes the state record, and `clock`
   * is unused.
   */
  | { readonly kind: "leaseState"; readonly clock: LeaseClock; readonly ended?: EndedLease }
  | { readonly kind: "lease"; readonly lease: Lease }
  | ({ readonly kind: "session"; readonly id: number } & StoredSession)
  | {
      readonly kind: "outcome";
      readonly session: number;
      readonly sequence: number;
      readonly outcome: StoredOutcome;
    };

/** Reads and validates the records of `LEASE_NAMESPACE` in order. */
export class LeaseSnapshotReader {
  #clock: LeaseClock = { nowMs: 0, ownLeases: 0 };
  #lastKey = noKey;
  readonly #sessionLeases = new Set<number>();
  #session = { id: 0, acknowledged: 0 };

  /** @throws CodecError, EngineError `VERSION_MISMATCH`, `DATA_CORRUPTION` */
  read({ key, value }: SnapshotRecord): LeasePart {
    const numbers = numbersOf(key);
    if (numbers === undefined) corruptLeases("has a lease record with a malformed key");
    if (Buffer.compare(key, this.#lastKey) <= 0) {
      corruptLeases("has lease records that are out of order or duplicated");
    }
    this.#lastKey = key.slice();
    const [id = 0, sequence] = numbers;
    const reader = new Reader(value);
    const form = `${key[0]}/${numbers.length}`;
    if (form === endedForm) return this.#readEnded(reader, id, sequence ?? 0);
    if (form === stateForm) return this.#readState(reader);
    if (form === leaseForm) return this.#readLease(reader, id);
    if (form === sessionForm) return this.#readSession(reader, id);
    if (form === outcomeForm) return this.#readOutcome(reader, id, sequence ?? 0);
    return corruptLeases(`has a key of ${key.length} bytes in namespace ${key[0]}`);
  }

  /** Call after the last record. @throws EngineError `DATA_CORRUPTION` */
  checkComplete(): void {
    const [id] = this.#sessionLeases;
    if (id !== undefined) corruptLeases(`is missing the session of lease ${id}`);
  }

  #readEnded(reader: Reader, revision: number, id: number): LeasePart {
    const alias = readEndedLease(reader);
    if (!isAlias(alias)) corruptLeases(`has invalid alias ${alias} for lease ${id}`);
    return { kind: "leaseState", clock: this.#clock, ended: { revision, id, alias } };
  }

  #readState(reader: Reader): LeasePart {
    this.#clock = readLeaseState(reader);
    return { kind: "leaseState", clock: this.#clock };
  }

  #readLease(reader: Reader, id: number): LeasePart {
    const own = id >= OWN_LEASE_IDS_FROM;
    const lease: Lease = { id, ...readLease(reader), own };
    const { nowMs, ownLeases } = this.#clock;
    const { ttlMs, deadlineMs, session, alias } = lease;
    const hasValidDeadline = lease.wallClock
      ? own && ttlMs === 0 && deadlineMs > 0
      : ttlMs > 0 && deadlineMs >= ttlMs && deadlineMs - ttlMs <= nowMs;
    const isSound =
      id > 0 &&
      (alias === undefined || (isAlias(alias) && !own)) &&
      hasValidDeadline &&
      (!own || (!session && id - OWN_LEASE_IDS_FROM < ownLeases));
    if (!isSound) {
      corruptLeases(
        `has invalid lease ${id} (TTL ${ttlMs} ms, deadline ${deadlineMs}) for a store at time ` +
          `${nowMs} with ${ownLeases} implicit leases`,
      );
    }
    if (session) this.#sessionLeases.add(id);
    return { kind: "lease", lease };
  }

  #readSession(reader: Reader, id: number): LeasePart {
    if (!this.#sessionLeases.delete(id)) corruptLeases(`has session ${id} without its lease`);
    const stored = readSession(reader);
    this.#session = { id, acknowledged: stored.acknowledged };
    return { kind: "session", id, ...stored };
  }

  #readOutcome(reader: Reader, session: number, sequence: number): LeasePart {
    if (session !== this.#session.id || sequence <= this.#session.acknowledged) {
      corruptLeases(`has unexpected result ${sequence} for session ${session}`);
    }
    return { kind: "outcome", session, sequence, outcome: readOutcome(reader) };
  }
}

const endedForm = `${LEASE_NAMESPACE.endedLease}/2`;
const stateForm = `${LEASE_NAMESPACE.leaseState}/0`;
const leaseForm = `${LEASE_NAMESPACE.lease}/1`;
const sessionForm = `${LEASE_NAMESPACE.session}/1`;
const outcomeForm = `${LEASE_NAMESPACE.session}/2`;
const noKey = numberedKey(0);

export function corruptLeases(what: string): never {
  throw new EngineError("DATA_CORRUPTION", `the key-value store snapshot ${what}`);
}
