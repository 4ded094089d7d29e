import { EngineError } from "@d-engine/core";
import type { Access } from "../auth/access.js";
import { denialOf } from "../auth/authorize.js";
import type { KvStore } from "../kv-store.js";
import { checkLeaseLimit } from "../leases/check-lease.js";
import type { KvLimits } from "../limits.js";
import { PlainPut } from "../plain-put.js";
import { mayGrow, putGrows } from "../room/growth.js";
import { checkClientCommand } from "./check-client.js";
import { checkCommand } from "./check-command.js";
import { checkPlainPut } from "./check-put.js";
import { decodeProposed } from "./decode-command.js";
import { type CommandDemands, demandsOf, NO_DEMANDS } from "./demands.js";
import { keysCreated } from "./keys-created.js";

/**
 * Decides which commands this node admits to the log. Runs before a command is proposed, never when
 * it is applied.
 */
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
      `the store holds ${store.records.size} keys, keysMax = ${keysMax}; delete some before adding others`,
    );
  }
}
