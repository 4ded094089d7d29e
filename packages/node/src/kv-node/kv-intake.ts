import { appendStamp, decodeWriteCommand, Slab, withIdentity } from "@d-engine/codec";
import { EngineError, type LeaderHint } from "@d-engine/core";
import type { CommandDemands, KvStateMachine } from "@d-engine/kv";
import type { ClusterTime } from "../driver/cluster-time.js";
import type { Admission } from "../driver/writes/admission-control.js";
import { accessOf, type Caller, identityOf, throwDenial } from "./caller.js";
import {
  AUTH_LEVEL,
  ETCD_LEVEL,
  type FeatureGate,
  KEEP_LEASE_LEVEL,
  KV_COMMANDS_LEVEL,
} from "./feature-gate.js";

/** Of the node, as much as decides about commands. */
export interface KvIntakeDriver {
  readonly time: ClusterTime;
  /** Whether this node leads and its noop is applied. */
  readonly leads: boolean;
  leaderHint(): LeaderHint | undefined;
  status(): { readonly role: string };
  checkServing(): void;
}

/** A client's command as it is to be proposed. */
export interface KvProposal {
  readonly command: Uint8Array;
  readonly admission: Admission;
}

/**
 * Decides about what clients want written, beyond the sizes that the store looks at: what only a
 * leader may propose is refused (rule R14), what lives by the time of the cluster is stamped (R15),
 * what older versions do not know waits for all members to be newer (R14).
 */
export class KvIntake {
  readonly #driver: KvIntakeDriver;
  readonly #store: KvStateMachine;
  readonly #features: FeatureGate;
  readonly #stamped = new Slab();

  constructor(driver: KvIntakeDriver, store: KvStateMachine, features: FeatureGate) {
    this.#driver = driver;
    this.#store = store;
    this.#features = features;
  }

  /**
   * `undefined` for a plain write of the contract, which is proposed as it is; nearly all are, unless
   * users are asked for: then the command says on whose behalf it is. The bytes given are never
   * changed: another node may get them next.
   *
   * @throws EngineError `INVALID_REQUEST`; `NOT_LEADER`, `LEADER_CHANGED`, `VERSION_MISMATCH`,
   *   `CLUSTER_UNAVAILABLE`, `UNAUTHENTICATED`, `PERMISSION_DENIED`: no effect
   */
  admit(command: Uint8Array, caller?: Caller): KvProposal | undefined {
    const { auth } = this.#store;
    if (auth.enabled) {
      // The leader goes first, as a follower may not know the token yet; then the caller, before any decoding.
      this.#checkLeads();
      const access = accessOf(auth, caller);
      return this.#admitAs(command, caller, this.#store.admitClient(command, access));
    }
    const isPlain = isContractAlone(command);
    if (isPlain && command[0] !== insertTag) return undefined;
    const demands = this.#store.admitClient(command);
    if (isPlain && !demands.stamp) return undefined;
    this.#checkLeads();
    this.#checkLevel(levelOf(demands) ?? KV_COMMANDS_LEVEL);
    return this.#stampedIf(demands.stamp, command);
  }

  /** As `admit`, of a change of users and roles, which only nodes make. */
  admitAuth(command: Uint8Array, caller: Caller | undefined): KvProposal {
    this.#checkLeads();
    const access = accessOf(this.#store.auth, caller);
    if (access !== undefined) throwDenial(this.#store.denialOf(command, access));
    return this.#admitAs(command, caller, this.#store.demandsOf(command));
  }

  /** Adds the caller's identity, so that its rights are checked again when the command is applied. */
  #admitAs(command: Uint8Array, caller: Caller | undefined, demands: CommandDemands): KvProposal {
    // Of a restored backup, which may ask from its first entry on, it is not recorded yet.
    this.#checkLevel(levelOf(demands) ?? AUTH_LEVEL);
    const { auth } = this.#store;
    if (!auth.enabled) return this.#stampedIf(demands.stamp, command);
    const named = withIdentity(this.#stamped, command, identityOf(auth, caller));
    return this.#stampedIf(demands.stamp, named);
  }

  #checkLevel(level: number): void {
    const refusal = this.#features.refusal(level);
    if (refusal !== undefined) throw refusal;
  }

  #stampedIf(needsStamp: boolean, command: Uint8Array): KvProposal {
    if (!needsStamp) return { command, admission: "normal" };
    const isRenewal =
      command.length <= renewalBytesMax && decodeWriteCommand(command).kind === "leaseKeepAlive";
    return {
      command: appendStamp(this.#stamped, command, this.#driver.time.nowMs()),
      admission: isRenewal ? "renewal" : "normal",
    };
  }

  /**
   * Until its noop is applied a new leader knows neither the highest stamp nor what was renewed. A
   * node that does not lead refuses here and does not leave it to the core, which decides at the end
   * of the turn: the node may lead by then, and would propose a command without a stamp.
   */
  #checkLeads(): void {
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
    throw new EngineError("NOT_LEADER", "this node does not lead", { leader });
  }
}

/** Of members that know what is new in a command. */
function levelOf({ etcd, keepLease }: CommandDemands): number | undefined {
  if (etcd) return ETCD_LEVEL;
  return keepLease ? KEEP_LEASE_LEVEL : undefined;
}

/** Anything longer is not a renewal, and need not be decoded again to find that out. */
const renewalBytesMax = 1_024;

const insertTag = 0x0a;
const compareAndSwapTag = 0x1a;

/**
 * Whether the bytes are one of the contract's three operations and nothing else: neither mark nor
 * stamp nor a command of the store's own. A tag, and a length that takes up the rest.
 */
function isContractAlone(command: Uint8Array): boolean {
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
