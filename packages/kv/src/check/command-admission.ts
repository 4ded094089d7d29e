import { EngineError } from "@d-engine/core";
import type { Access } from "../auth/access.js";
import { denialOf } from "../auth/authorize.js";
import type { KvStore } from "../kv-store.js";
import { checkLeaseRoom } from "../leases/check-lease.js";
import type { KvLimits } from "../limits.js";
import { PlainPut } from "../plain-put.js";
import { mayGrow, putGrows } from "../room/growth.js";
import { checkClientCommand } from "./check-client.js";
import { checkCommand } from "./check-command.js";
import { checkPlainPut } from "./check-put.js";
import { decodeProposed } from "./decode-command.js";
import { type CommandDemands, demandsOf, NO_DEMANDS } from "./demands.js";
import { keysMade } from "./keys-made.js";

/** What may enter the log of one node: asked before a command is proposed, never when it is applied. */
export class CommandAdmission {
  readonly #limits: KvLimits;
  readonly #plainPut = new PlainPut();

  constructor(limits: KvLimits) {
    this.#limits = limits;
  }

  /**
   * Makes all checks of a client's command with one decoding. Throws `INVALID_REQUEST` for what only a
   * leader may propose, and `PERMISSION_DENIED` for what `access` does not allow.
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
   * Throws `INVALID_REQUEST` for what is outside the limits, `RATE_LIMITED` where there are as many
   * keys or leases as may be, `DISK_FULL` for what would add to a store that has no room.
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
    if (command.kind === "leaseGrant") checkLeaseRoom(store.leases, this.#limits.leasesMax);
    if (this.#hasAllKeys(store)) for (const key of keysMade(command)) this.#checkKeys(store, key);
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
