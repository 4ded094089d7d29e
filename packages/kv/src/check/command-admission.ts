import { keyToString, type TxnOperation, type WriteCommand } from "@d-engine/codec";
import { EngineError } from "@d-engine/core";
import type { Access } from "../auth/access.js";
import { denialOf } from "../auth/authorize.js";
import type { KvStore } from "../kv-store.js";
import { checkLeaseLimit } from "../leases/check-lease.js";
import type { KvLimits } from "../limits.js";
import { PlainPut } from "../plain-put.js";
import { checkCommand } from "./check-command.js";
import { checkPlainPut } from "./check-put.js";
import { refuse } from "./check-sizes.js";
import { decodeProposed } from "./decode-command.js";
import { type CommandDemands, demandsOf, NO_DEMANDS } from "./demands.js";

/** Decides which commands enter the log. Runs before a command is proposed, never on apply. */
export class CommandAdmission {
  readonly #limits: KvLimits;
  readonly #plainPut = new PlainPut();

  constructor(limits: KvLimits) {
    this.#limits = limits;
  }

  /**
   * Runs all checks on a client's command, decoding it only once. Throws `INVALID_REQUEST` for a
   * leader-only command, and `PERMISSION_DENIED` if `access` does not allow it.
   */
  checkClient(bytes: Uint8Array, store: KvStore, access: Access | undefined): CommandDemands {
    const mayDoAll = access === undefined || access.root;
    if (mayDoAll && this.#plainPut.read(bytes)) return NO_DEMANDS;
    const command = decodeProposed(bytes, this.#limits);
    checkClientCommand(command);
    const denial = mayDoAll ? undefined : denialOf(store, command, access);
    if (denial !== undefined) throw new EngineError(denial.code, denial.message);
    return demandsOf(command);
  }

  demandsOf(bytes: Uint8Array): CommandDemands {
    if (this.#plainPut.read(bytes)) return NO_DEMANDS;
    return demandsOf(decodeProposed(bytes, this.#limits));
  }

  /**
   * Throws `INVALID_REQUEST` if a size limit is exceeded, `RATE_LIMITED` at the key or lease limit,
   * and `DISK_FULL` if the command would grow a store that is out of memory quota.
   */
  check(bytes: Uint8Array, store: KvStore): void {
    const { room } = this.#limits;
    const put = this.#plainPut;
    room?.see(store);
    const hasRoom = room?.isFull !== true;
    if (put.read(bytes)) {
      checkPlainPut(put.keyTo - put.keyFrom, put.valueTo - put.valueFrom, this.#limits);
      if (this.#hasAllKeys(store)) this.#checkKeys(store, put.key(bytes));
      const valueBytes = put.valueTo - put.valueFrom;
      if (!hasRoom && putGrows(store, put.key(bytes), valueBytes, false)) room?.refuse();
      return;
    }
    const command = decodeProposed(bytes, this.#limits);
    checkCommand(command, this.#limits);
    if (command.kind === "leaseGrant") checkLeaseLimit(store.leases, this.#limits.leasesMax);
    if (this.#hasAllKeys(store))
      for (const key of keysCreated(command)) this.#checkKeys(store, key);
    if (!hasRoom && mayGrow(command, store)) room?.refuse();
  }

  #hasAllKeys({ records }: KvStore): boolean {
    return records.size >= this.#limits.keysMax;
  }

  #checkKeys(store: KvStore, key: string): void {
    if (store.find(key) !== undefined) return;
    const { keysMax } = this.#limits;
    throw new EngineError(
      "RATE_LIMITED",
      `key limit reached: the store has ${store.records.size} keys (keysMax = ${keysMax}); delete keys before adding more`,
    );
  }
}

/** Rejects leader-only commands, so clients cannot advance cluster time or impersonate users. */
function checkClientCommand({ kind, stampMs, identity }: WriteCommand): void {
  if (identity !== undefined) {
    refuse("only the leader may set the user of a command; send a token with the request");
  }
  if (stampMs !== undefined) refuse("only the leader may set the timestamp of a command; omit it");
  if (kind === "auth") refuse("users and roles must be changed through the AuthService");
  if (kind !== "expire" && kind !== "time") return;
  refuse(`a command of kind ${kind} can only be proposed by the leader`);
}

/**
 * Returns the keys that a command may create, one character per byte, for checking the key limit.
 */
function keysCreated(command: WriteCommand | TxnOperation): string[] {
  switch (command.kind) {
    case "put":
      // A put that keeps the existing lease or value never creates a key.
      if (command.keepLease === true || command.keepValue === true) return [];
      return [keyToString(command.key)];
    case "compareAndSwap":
      return [keyToString(command.key)];
    case "txn":
      return [...command.success, ...command.failure].flatMap(keysCreated);
    default:
      return [];
  }
}

/**
 * Whether a command may grow the store. Replacing a value with one of equal or smaller size does
 * not count: the old value moves to the history, which has its own limits.
 */
function mayGrow(command: WriteCommand | TxnOperation, store: KvStore): boolean {
  switch (command.kind) {
    case "put": {
      const { key, value, ttlMs, lease = 0, leaseAlias } = command;
      const isBound = ttlMs !== 0 || lease !== 0 || leaseAlias !== undefined;
      return putGrows(store, keyToString(key), value.length, isBound);
    }
    case "compareAndSwap":
      return putGrows(store, keyToString(command.key), command.value.length, false);
    case "txn":
      return [...command.success, ...command.failure].some((part) => mayGrow(part, store));
    case "leaseGrant":
      return true;
    default:
      return false;
  }
}

/** Whether a put may grow the store. Attaching a lease to a key that had none counts as growth. */
function putGrows(store: KvStore, key: string, valueBytes: number, isBound: boolean): boolean {
  const row = store.find(key);
  if (row === undefined) return true;
  const { from, to, lease } = store.recordAt(row);
  return valueBytes > to - from || (isBound && lease === 0);
}
