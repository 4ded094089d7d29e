import { EngineError } from "../../../base/errors.ts";
import type { WriteCommand } from "../../../wire/codec/write-command.ts";
import type { Access } from "../auth/access.ts";
import { denialOf, rulesOf } from "../commands.ts";
import type { KvStore } from "../kv-store.ts";
import { checkSessionMark } from "../leases/check-lease.ts";
import { type KvLimits, type LoweredLimits, originOf, withLowered } from "../limits.ts";
import { PlainLock } from "../plain-lock.ts";
import { PlainPut } from "../plain-put.ts";
import { putGrows } from "../room/growth.ts";
import { checkRangeDeletes } from "../room/range-deletes.ts";
import { reserveFor } from "../room/reserve.ts";
import { readMarkedPut } from "../sessions/marked-put.ts";
import { checkPlainPut } from "./check-put.ts";
import { refuse } from "./check-sizes.ts";
import { decodeProposed } from "./decode-command.ts";
import { type CommandDemands, demandsOf, NO_DEMANDS } from "./demands.ts";
import { ProposedCommands } from "./proposed-commands.ts";

/** The number of keys beyond `keysMax` that the reserve allows. */
const reserveKeys = 2_000;
/** The same for the job reserve. Workers add keys for rate limits and for BullMQ's events. */
const jobReserveKeys = 200_000;
/** Larger commands are decoded again, so that a refused one does not stay in memory. */
const rememberedBytesMax = 64 * 1024;

/** Decides which commands enter the log. Runs before a command is proposed, never on apply. */
export class CommandAdmission {
  readonly proposed = new ProposedCommands();
  readonly #ownLimits: KvLimits;
  #limits: KvLimits;
  readonly #plainLock = new PlainLock();
  readonly #plainPut = new PlainPut();
  /** The small command that `checkClient` decoded last, which `check` usually gets next. */
  #checked: Uint8Array | undefined;
  #decoded: WriteCommand | undefined;

  constructor(limits: KvLimits) {
    this.#ownLimits = limits;
    this.#limits = limits;
  }

  lower(lowered: LoweredLimits): void {
    this.#limits = withLowered(this.#ownLimits, lowered);
  }

  /**
   * Runs all checks on a client's command, decoding it only once. Throws `INVALID_REQUEST` for a
   * leader-only command, and `PERMISSION_DENIED` if `access` does not allow it.
   */
  checkClient(bytes: Uint8Array, store: KvStore, access: Access | undefined): CommandDemands {
    const mayDoAll = access === undefined || access.root;
    if (mayDoAll && this.#plainPut.read(bytes)) return NO_DEMANDS;
    if (mayDoAll && readMarkedPut(bytes, this.#plainPut) !== undefined) return NO_DEMANDS;
    if (mayDoAll && this.#plainLock.read(bytes)) return NO_DEMANDS;
    const command = decodeProposed(bytes, this.#limits);
    checkClientCommand(command);
    const denial = mayDoAll ? undefined : denialOf(store, command, access);
    if (denial !== undefined) throw new EngineError(denial.code, denial.message);
    this.#checked = bytes.length <= rememberedBytesMax ? bytes : undefined;
    this.#decoded = this.#checked && command;
    return demandsOf(command);
  }

  demandsOf(bytes: Uint8Array): CommandDemands {
    if (this.#plainPut.read(bytes)) return NO_DEMANDS;
    return demandsOf(decodeProposed(bytes, this.#limits));
  }

  /**
   * Throws `INVALID_REQUEST` if a size limit is exceeded, `RATE_LIMITED` at the key or lease limit,
   * and `DISK_FULL` if the command would grow a store that is at its quota, or put a key on a full disk.
   * Commands that help to drain a full store may use a reserve (rule: full-store-reserve).
   */
  check(bytes: Uint8Array, store: KvStore): void {
    const { room } = this.#limits;
    const put = this.#plainPut;
    room?.see(store);
    const isDiskFull = room?.disk?.charge(bytes.length) === true;
    const hasRoom = !isDiskFull && room?.isFull !== true;
    if (put.read(bytes)) {
      checkPlainPut(put.keyTo - put.keyFrom, put.valueTo - put.valueFrom, this.#limits);
      if (this.#hasAllKeys(store)) this.#checkKeys(store, put.key(bytes));
      const valueBytes = put.valueTo - put.valueFrom;
      if (isDiskFull || (!hasRoom && putGrows(store, put.key(bytes), valueBytes, false)))
        room?.refuse(store);
      return;
    }
    // Only the general path knows who may use the reserve of a full store.
    const hasSpace = hasRoom && !this.#hasAllKeys(store);
    const mark = hasSpace ? readMarkedPut(bytes, put) : undefined;
    if (mark !== undefined) {
      checkSessionMark(mark);
      checkPlainPut(put.keyTo - put.keyFrom, put.valueTo - put.valueFrom, this.#limits);
      return;
    }
    const lock = this.#plainLock;
    if (hasSpace && lock.read(bytes) && lock.isWithin(this.#limits)) return;
    const known = bytes === this.#checked ? this.#decoded : undefined;
    this.#checked = undefined;
    const command = known ?? decodeProposed(bytes, this.#limits);
    const rules = rulesOf(command);
    if (command.mark !== undefined) checkSessionMark(command.mark);
    rules.check(command, this.#limits);
    if (command.stampMs === undefined && rules.needsStamp(command)) {
      refuse(`this ${command.kind} command needs the leader's timestamp`);
    }
    rules.checkState(command, store, this.#limits);
    if (room?.disk !== undefined) checkRangeDeletes(command, store, room.disk);
    this.proposed.remember(bytes, command);
    if (hasSpace) return;
    const reserve = reserveFor(command, store, isDiskFull);
    const jobKeys = jobReserveKeys * (typeof reserve === "object" ? reserve.ofJobs : 1);
    const extraKeys = typeof reserve === "number" ? reserve * reserveKeys : jobKeys;
    if (this.#hasAllKeys(store, extraKeys)) {
      for (const key of rules.keysCreated(command)) this.#checkKeys(store, key);
    }
    if (hasRoom) return;
    const isRefused = rules.mayGrow(command, store)
      ? !room?.hasReserve(store, reserve)
      : isDiskFull && reserve === 0 && rules.keysCreated(command).length > 0;
    if (isRefused) room?.refuse(store);
  }

  #hasAllKeys({ records }: KvStore, extraKeys = 0): boolean {
    return records.size >= this.#limits.keysMax + extraKeys;
  }

  #checkKeys(store: KvStore, key: string): void {
    if (store.has(key)) return;
    const { keysMax } = this.#limits;
    const origin = originOf(this.#limits, "keysMax");
    throw new EngineError(
      "RATE_LIMITED",
      `key limit reached: the store has ${store.records.size} keys (keysMax = ${keysMax}${origin}); delete keys before adding more`,
    );
  }
}

/** Rejects leader-only commands, so clients cannot advance cluster time or impersonate users. */
function checkClientCommand(command: WriteCommand): void {
  const { kind, stampMs, identity } = command;
  if (identity !== undefined) {
    refuse("only the leader may set the user of a command; send a token with the request");
  }
  if (stampMs !== undefined) refuse("only the leader may set the timestamp of a command; omit it");
  const proposer = rulesOf(command).proposer(command);
  if (proposer === "client") return;
  if (proposer === "authService") refuse("users and roles must be changed through the AuthService");
  if (kind === "begin") refuse("only the leader may raise the revision");
  refuse(`a command of kind ${kind} can only be proposed by the leader`);
}
