import { EngineError, type LeaderHint } from "../../../base/errors.ts";
import { decodeProposed } from "../../../store/kv/check/decode-command.ts";
import type { CommandDemands } from "../../../store/kv/check/demands.ts";
import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { appendStamp, withIdentity } from "../../../wire/codec/write-marks.ts";
import type { ClusterTime } from "../driver/cluster-time.ts";
import type { AlarmState } from "../driver/membership/alarm-log.ts";
import type { Admission } from "../driver/writes/admission-control.ts";
import { accessOf, type Caller, identityOf, PROGRAM, throwDenial } from "./caller.ts";
import type { FeatureGate } from "./feature-gate.ts";
import { checkAlarms } from "./raised-alarms.ts";

export interface KvIntakeDriver {
  readonly time: ClusterTime;
  /** Whether this node is the leader and has applied its no-op entry. */
  readonly leads: boolean;
  readonly alarms: AlarmState;
  leaderHint(): LeaderHint | undefined;
  status(): { readonly role: string };
  checkServing(): void;
}

export interface KvProposal {
  readonly command: Uint8Array;
  readonly admission: Admission;
  readonly inTurn: CommandDemands["inTurn"];
}

/**
 * Checks and prepares client writes; the store enforces size limits separately. Rejects commands
 * reserved for the leader, timestamps commands that depend on cluster time, and rejects commands
 * that any member's version does not support (rule: validate-before-append).
 */
export class KvIntake {
  readonly #driver: KvIntakeDriver;
  readonly #store: KvStateMachine;
  readonly #features: FeatureGate;
  readonly #stamped = new Slab();
  #authChanges = 0;

  constructor(driver: KvIntakeDriver, store: KvStateMachine, features: FeatureGate) {
    this.#driver = driver;
    this.#store = store;
    this.#features = features;
  }

  /**
   * Returns the proposal, or `undefined` if the command is a basic write that can be proposed
   * unchanged, which is the common case. With authentication enabled, adds the caller's identity.
   * Never modifies `command`, which may be forwarded to another node later.
   *
   * @throws EngineError `INVALID_REQUEST`, `NOT_LEADER`, `LEADER_CHANGED`, `VERSION_MISMATCH`,
   *   `UNAUTHENTICATED` or `PERMISSION_DENIED`, or `DISK_FULL` or
   *   `DATA_CORRUPTION` during an operator's alarm; the write had no effect
   */
  admit(command: Uint8Array, caller?: Caller): KvProposal | undefined {
    const proposal = this.#prepare(command, caller);
    const { raised, isChanging } = this.#driver.alarms;
    // Only a leader that has applied its no-op entry knows of every acknowledged change.
    if (raised.length > 0 || isChanging) this.checkLeads();
    if (raised.length > 0) checkAlarms(raised, decodeProposed(command, this.#store.limits));
    return proposal;
  }

  #prepare(command: Uint8Array, caller: Caller | undefined): KvProposal | undefined {
    const { auth } = this.#store;
    if (this.#needsIdentity(caller)) {
      // Check leadership first (a follower may not know the token), then authenticate the caller,
      // and only then decode the command.
      this.checkLeads();
      const access = accessOf(auth, caller);
      return this.#admitAs(command, caller, this.#store.admitClient(command, access));
    }
    const isPlain = isBasicWrite(command);
    if (isPlain && command[0] !== insertTag) {
      // A delete or compare-and-swap reads its key. A new leader may not have applied the put that
      // set the key's `expiresAt` yet (rule: wall-clock-expiry).
      this.checkLeads();
      return undefined;
    }
    const demands = this.#store.admitClient(command);
    if (isPlain && !demands.stamp) return undefined;
    this.checkLeads();
    this.#checkLevel(demands.level);
    return this.#stampedIf(demands, command);
  }

  /** Like `admit`, but for changes to users and roles. Only nodes create these commands. */
  admitAuth(command: Uint8Array, caller: Caller | undefined): KvProposal {
    this.checkLeads();
    const access = accessOf(this.#store.auth, caller);
    if (access !== undefined) throwDenial(this.#store.denialOf(command, access));
    return this.#admitAs(command, caller, this.#store.demandsOf(command));
  }

  /** Notes that a proposed change of users is in flight until `change` settles. */
  duringAuthChange<T>(change: Promise<T>): Promise<T> {
    this.#authChanges += 1;
    return change.finally(() => {
      this.#authChanges -= 1;
    });
  }

  get isAuthChanging(): boolean {
    return this.#authChanges > 0;
  }

  /**
   * A change in flight may enable authentication, which would refuse the program's own writes that
   * follow it in the log. If it does not, the store ignores their identity.
   */
  #needsIdentity(caller: Caller = PROGRAM): boolean {
    return this.#store.auth.enabled || (this.#authChanges > 0 && caller === PROGRAM);
  }

  /** Adds the caller's identity, so that permissions are checked again at apply time. */
  #admitAs(command: Uint8Array, caller: Caller | undefined, demands: CommandDemands): KvProposal {
    this.#checkLevel(demands.level);
    const { auth } = this.#store;
    if (!this.#needsIdentity(caller)) return this.#stampedIf(demands, command);
    const named = withIdentity(this.#stamped, command, identityOf(auth, caller));
    return this.#stampedIf(demands, named);
  }

  #checkLevel(level: number): void {
    const refusal = this.#features.refusal(level);
    if (refusal !== undefined) throw refusal;
  }

  #stampedIf({ stamp, isRenewal, inTurn }: CommandDemands, command: Uint8Array): KvProposal {
    if (!stamp) return { command, admission: "normal", inTurn };
    return {
      command: appendStamp(this.#stamped, command, this.#driver.time.nowMs()),
      admission: isRenewal ? "renewal" : "normal",
      inTurn,
    };
  }

  /**
   * Throws unless this node is the leader and has applied its no-op entry. Until then, it knows
   * neither the highest timestamp nor the latest lease renewals. The check cannot be left to the
   * core, which runs later: the node may be the leader by then, and would propose a command without
   * a timestamp.
   */
  checkLeads(): void {
    const driver = this.#driver;
    driver.checkServing();
    if (driver.leads) return;
    if (driver.status().role === "leader") {
      throw new EngineError(
        "LEADER_CHANGED",
        "this node has just become the leader; try again in a moment",
      );
    }
    const leader = driver.leaderHint();
    throw new EngineError("NOT_LEADER", "this node is not the leader", { leader });
  }
}

const insertTag = 0x0a;
const compareAndSwapTag = 0x1a;

/**
 * Whether the command is exactly a put, delete or compare-and-swap, with no session fields,
 * timestamp or store-specific command. Such a command has a single protobuf tag whose length covers
 * the remaining bytes.
 */
function isBasicWrite(command: Uint8Array): boolean {
  const tag = command[0];
  if (tag === undefined || tag < insertTag || tag > compareAndSwapTag || (tag & 7) !== 2) {
    return false;
  }
  let length = 0;
  for (let at = 1; at < 5; at += 1) {
    const byte = command[at];
    if (byte === undefined) return false;
    length |= (byte & 0x7f) << (7 * (at - 1));
    if (byte < 0x80) return at + 1 + length === command.length;
  }
  return false;
}
