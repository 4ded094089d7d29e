import { EngineError } from "../../../base/errors.ts";
import type { SnapshotRecord } from "../../../raft/ports/state-machine.ts";
import { CodecError } from "../../../wire/codec/codec-error.ts";
import { keyToString } from "../../../wire/codec/key-string.ts";
import { Reader } from "../../../wire/codec/reader.ts";
import { newerVersion } from "../../../wire/codec/unknown-field.ts";
import { AUTH_NAMESPACE } from "../auth/auth-snapshot.ts";
import { type AuthPart, AuthSnapshotReader } from "../auth/auth-snapshot-reader.ts";
import type { AuthState } from "../auth/auth-state.ts";
import { LEASE_NAMESPACE } from "../leases/lease-snapshot.ts";
import { type LeasePart, LeaseSnapshotReader } from "../leases/lease-snapshot-reader.ts";
import { readStoredEvent, type StoredEvent } from "./event-codec.ts";
import { eventKeyBytes, readEventKey } from "./event-key.ts";
import { KV_NAMESPACE } from "./namespaces.ts";
import {
  readStoredRecord,
  readStoreEnd,
  readStoreState,
  type StoredRecord,
  type StoredState,
} from "./store-codec.ts";

/** The contents of one record in a store snapshot. */
export type StorePart =
  | ({ readonly kind: "state" } & StoredState)
  /** `key` has one character per byte. */
  | { readonly kind: "record"; readonly key: string; readonly record: StoredRecord }
  | { readonly kind: "event"; readonly event: StoredEvent }
  | { readonly kind: "leases"; readonly part: LeasePart }
  | { readonly kind: "auth"; readonly part: AuthPart }
  /** `auth` holds all users and roles. */
  | { readonly kind: "end"; readonly keys: number; readonly auth: AuthState };

/**
 * Reads and validates a store snapshot's records in order. Any invalid record that slipped through
 * would make one node's state diverge.
 */
export class KvSnapshotReader {
  #state: StoredState | undefined;
  #lastNamespace = 0;
  #lastKey = "";
  #keys = 0;
  #lastEvent = { revision: 0, place: 0 };
  readonly #leases = new LeaseSnapshotReader();
  readonly #auth = new AuthSnapshotReader();
  #ended = false;

  /**
   * Reads the next record. Returned values are views into it.
   *
   * @throws EngineError `VERSION_MISMATCH` for data from a newer version, `DATA_CORRUPTION` for any
   *   other invalid data
   */
  read(record: SnapshotRecord): StorePart {
    const namespace = record.key[0];
    if (namespace === undefined) corrupt("has a record with an empty key");
    if (!known.has(namespace)) {
      throw newerVersion(`the snapshot has a record in unknown namespace 0x${hex(namespace)}`);
    }
    if (this.#ended) corrupt("has records after its end marker");
    if (namespace < this.#lastNamespace) corrupt("has its sections out of order");
    this.#lastNamespace = namespace;
    try {
      if (namespace === KV_NAMESPACE.record) return this.#readRecord(record);
      if (namespace === KV_NAMESPACE.event) return this.#readEvent(record);
      if (leaseNamespaces.has(namespace)) return this.#readLeases(record);
      if (authNamespaces.has(namespace)) return this.#readAuth(record);
      if (record.key.length > 1) corrupt(`has a key with trailing bytes after 0x${hex(namespace)}`);
      if (namespace === KV_NAMESPACE.state) return this.#readState(record.value);
      return this.#readEnd(record.value);
    } catch (cause) {
      if (!(cause instanceof CodecError)) throw cause;
      return corrupt(`cannot be read: ${cause.message}`, cause);
    }
  }

  /** @throws EngineError `DATA_CORRUPTION` if the end marker is missing */
  checkComplete(): void {
    if (!this.#ended)
      corrupt(`was cut short: it ends after ${this.#keys} keys, with no end marker`);
  }

  #readState(value: Uint8Array): StorePart {
    if (this.#state !== undefined) corrupt("has two state records");
    const state = readStoreState(value);
    const { revision, oldestRevision, oldestEventRevision } = state;
    if (oldestRevision > revision || oldestEventRevision > revision + 1) {
      corrupt(`is at revision ${revision}, but its history starts at ${oldestEventRevision}`);
    }
    this.#state = state;
    this.#lastEvent = { revision: oldestEventRevision - 1, place: 0 };
    return { kind: "state", ...state };
  }

  #readRecord({ key: bytes, value }: SnapshotRecord): StorePart {
    const { revision } = this.#stateBefore();
    if (bytes.length === 1) corrupt("has a record for an empty key");
    const key = keyToString(bytes, 1);
    // The initial empty string sorts before every key.
    if (key <= this.#lastKey)
      corrupt(`has key number ${this.#keys + 1} out of order or duplicated`);
    const record = readStoredRecord(new Reader(value));
    checkRevisions(record, revision, `key number ${this.#keys + 1}`);
    this.#lastKey = key;
    this.#keys++;
    return { kind: "record", key, record };
  }

  #readEnd(value: Uint8Array): StorePart {
    const { revision } = this.#stateBefore();
    const keys = readStoreEnd(value);
    if (keys !== this.#keys) corrupt(`has ${this.#keys} keys, but its end marker says ${keys}`);
    const last = this.#lastEvent.revision;
    if (last !== revision) corrupt(`has events up to ${last}, but is at revision ${revision}`);
    this.#leases.checkComplete();
    const auth = this.#auth.finish();
    this.#ended = true;
    return { kind: "end", keys, auth };
  }

  /** Every revision has at least one event, and its events are numbered from 0. */
  #readEvent({ key, value }: SnapshotRecord): StorePart {
    const { revision: present } = this.#stateBefore();
    if (key.length !== eventKeyBytes) corrupt(`has an event with a key of ${key.length} bytes`);
    const { revision, place } = readEventKey(key);
    const last = this.#lastEvent;
    const isNext =
      revision === last.revision ? place === last.place + 1 : revision === last.revision + 1;
    if (!isNext || revision > present || (revision > last.revision && place !== 0)) {
      corrupt(
        `has event ${place} of revision ${revision} after event ${last.place} of revision ${last.revision}`,
      );
    }
    this.#lastEvent = { revision, place };
    const event = readStoredEvent(value, revision);
    if (event.key === "") corrupt(`has an event with an empty key in revision ${revision}`);
    for (const record of [event.record, event.previous]) {
      if (record !== undefined)
        checkRevisions(record, revision, `an event of revision ${revision}`);
    }
    return { kind: "event", event };
  }

  #readLeases(record: SnapshotRecord): StorePart {
    this.#stateBefore();
    return { kind: "leases", part: this.#leases.read(record) };
  }

  #readAuth(record: SnapshotRecord): StorePart {
    this.#stateBefore();
    return { kind: "auth", part: this.#auth.read(record) };
  }

  #stateBefore(): StoredState {
    return this.#state ?? corrupt("does not begin with the state record");
  }
}

const leaseNamespaces: ReadonlySet<number> = new Set(Object.values(LEASE_NAMESPACE));
const authNamespaces: ReadonlySet<number> = new Set(Object.values(AUTH_NAMESPACE));
const known: ReadonlySet<number> = new Set([
  ...Object.values(KV_NAMESPACE),
  ...leaseNamespaces,
  ...authNamespaces,
]);

/** Checks that a record's revisions and version are possible in a store at `storeRevision`. */
function checkRevisions(record: StoredRecord, storeRevision: number, place: string): void {
  const { createRevision, modRevision, version } = record;
  const writesMax = modRevision - createRevision + 1;
  const isSound =
    createRevision >= 1 && modRevision <= storeRevision && version >= 1 && version <= writesMax;
  // At version 1, the create and mod revisions must be equal.
  if (isSound && (version > 1 || modRevision === createRevision)) return;
  corrupt(
    `has ${place} with impossible create revision ${createRevision}, mod revision ` +
      `${modRevision} and version ${version} for a store at revision ${storeRevision}`,
  );
}

export function corrupt(what: string, cause?: unknown): never {
  const options = cause === undefined ? {} : { cause };
  throw new EngineError("DATA_CORRUPTION", `the key-value store snapshot ${what}`, options);
}

function hex(byte: number): string {
  return byte.toString(16);
}
