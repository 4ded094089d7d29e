import type { LogIndex, NodeId } from "../../../base/ids.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import type { DirectoryStart } from "../../../raft/ports/storage-engine.ts";
import type { MemorySize } from "../../../store/kv/room/store-memory.ts";
import type { CallHeaders, ReceivedHeaders } from "../../../wire/rpc/call-types.ts";
import { type Place, placeOf } from "../driver/membership/system-command.ts";
import { StatusError } from "../streams/served-call.ts";
import type { AnnouncedLimits } from "./announced-limits.ts";
import type { LogSummary } from "./divergence/log-summary.ts";
import {
  formerHeaders,
  formerReason,
  type InstanceDirectory,
  identityHeaders,
  logHeaders,
  outdatedHeaders,
  type PeerIdentity,
  readIdentity,
  readOutdated,
  readOwnRemoval,
  readRemoval,
  recordedHeaders,
  refusePeer,
  removalHeaders,
  removedReason,
} from "./handshake.ts";
import type { IncarnationTracker } from "./incarnation-tracker.ts";
import type { MemberGuard } from "./member-guard.ts";
import { refuseOldRelease } from "./old-release.ts";
import type { PeerProof } from "./peer-proof.ts";
import { PeerWarnings } from "./peer-warnings.ts";

/** The result of checking the peer on a connection. */
export type Admission = { readonly peer: PeerIdentity } | Refused;

export interface Refused {
  readonly reason: string;
  /** Set if the peer is a former member that was removed by log entry `by`. */
  readonly removed?: { readonly peer: PeerIdentity; readonly by: LogIndex };
  /** Set if the peer presents an outdated incarnation of its data directory. */
  readonly outdated?: DirectoryStart;
}

export interface LogComparison {
  readonly summary: LogSummary | undefined;
  /** Returns the reason to refuse a peer whose log conflicts with this node's. */
  heard(peer: PeerIdentity): string | undefined;
}

export interface PeerAdmissionOptions {
  /** This node's identity. */
  readonly identity: PeerIdentity;
  /** The recorded instance of each node ID, consulted on every connection. */
  readonly directory: InstanceDirectory;
  /** Verifies that a peer knows the cluster secret, if there is one. */
  readonly secret?: PeerProof | undefined;
  /** Restricts callers while authentication is enabled and there is no secret. */
  readonly guard?: MemberGuard | undefined;
  /** Called on every connection from or to a member that passes the checks. */
  readonly onContact: (peer: PeerIdentity) => void;
  /** The known incarnations (startups) of each member's data directory. */
  readonly starts?: IncarnationTracker | undefined;
  /** Compares the logs of the two sides. */
  readonly logs?: LogComparison | undefined;
  /** Reconnects to a member. The process that responds at its address is taken to be the member. */
  readonly reconnect?: ((peer: NodeId) => void) | undefined;
  /** Called with the address that a member announces when it calls this node. */
  readonly relocate?: ((peer: NodeId, address: string) => void) | undefined;
  /** Called when a calling member reports that entry `by` removed this node's directory. */
  readonly onRemoved?: ((by: LogIndex) => void) | undefined;
  readonly logger: Logger;
  /** Monotonic clock for rate-limiting refusal logs. @defaultValue the limit never resets */
  readonly nowMs?: (() => number) | undefined;
  /** Counts refused peers. */
  readonly metrics: { peersRefused: number };
}

/** Maximum peers to remember. Without a cluster secret or auth, callers can claim any ID. */
const peersMax = 1_024;

/**
 * Verifies the peer on each connection and presents this node's identity. Both ends of a connection
 * run these checks before trusting any message (rule: node-identity).
 */
export class PeerAdmission {
  readonly identity: PeerIdentity;
  readonly guard: MemberGuard | undefined;
  readonly #options: PeerAdmissionOptions;
  readonly #ownHeaders: CallHeaders;
  readonly #refusals: PeerWarnings;
  /** The identity from each peer's last handshake. */
  readonly #peers = new Map<NodeId, PeerIdentity>();
  /** Each peer's address and zone, cached because every status call reads all of them. */
  readonly #places = new Map<NodeId, Place | undefined>();

  constructor(options: PeerAdmissionOptions) {
    const { identity, secret, logger, nowMs = () => 0 } = options;
    this.#options = options;
    this.identity = identity;
    this.guard = options.guard;
    this.#refusals = new PeerWarnings(logger, nowMs);
    const own = identityHeaders(identity);
    this.#ownHeaders = secret?.sign(own, identity) ?? own;
  }

  /** Returns this node's identity headers for a call to `called`, or for a response. */
  ownHeaders(called?: NodeId): CallHeaders {
    const { directory, logs } = this.#options;
    const recorded = recordedHeaders(this.#ownHeaders, this.identity, directory);
    const own = logHeaders(recorded, logs?.summary);
    return called === undefined ? own : formerHeaders(own, called, directory);
  }

  /** Returns the feature level from the peer's last handshake, or 0 if there was none. */
  featureLevelOf(peer: NodeId): number {
    return this.#peers.get(peer)?.featureLevel ?? 0;
  }

  /** Returns the memory capacity from the peer's last handshake, if any. */
  roomOf(peer: NodeId): MemorySize | undefined {
    return this.#peers.get(peer)?.room;
  }

  /** Returns the limits from the peer's last handshake, if any. */
  limitsOf(peer: NodeId): AnnouncedLimits | undefined {
    return this.#peers.get(peer)?.limits;
  }

  /** Returns the address and zone from the peer's last handshake, if any. */
  placeOf(peer: NodeId): Place | undefined {
    return this.#places.get(peer);
  }

  /** Checks the peer on an inbound call. */
  admitCaller(headers: ReceivedHeaders): Admission {
    const seen = this.#verify(headers);
    if ("reason" in seen) return seen;
    const { peer } = seen;
    const by = this.#options.directory.removalOf?.(peer.nodeId, peer.instanceId);
    // A removed node still knows our instance ID, and must not be able to use it to stop this node.
    const ownRemoval = by === undefined ? readOwnRemoval(headers, this.identity) : undefined;
    if (ownRemoval !== undefined) this.#options.onRemoved?.(ownRemoval);
    if (by === undefined) return this.#refuseFormer(peer) ?? this.#admitInbound(peer);
    return { ...this.#refuse(peer.nodeId, removedReason(peer, by)), removed: { peer, by } };
  }

  /**
   * Checks the peer that responded to a call to `expected`. A removed peer is accepted, so that it
   * can learn of its removal from the log while a leader still calls it. The removed peer is
   * refused once its node ID is re-added, because its responses would be mistaken for those of the
   * new instance.
   */
  admitAnswerer(headers: ReceivedHeaders, expected: NodeId, address: string): Admission {
    const seen = this.#verify(headers, expected, address);
    return "reason" in seen ? seen : (this.#refuseFormer(seen.peer) ?? this.#admit(seen.peer));
  }

  /**
   * Builds the error for a refused caller. Only a removed or outdated member gets our identity,
   * which it needs to verify the refusal. Any other caller could replay those headers, proof
   * included, to pose as this node.
   */
  refusal({ reason, removed, outdated }: Refused): StatusError {
    if (removed === undefined && outdated === undefined) {
      return new StatusError("PERMISSION_DENIED", reason);
    }
    const own = this.ownHeaders();
    const headers = removed === undefined ? own : removalHeaders(own, removed.by);
    const all = outdated === undefined ? headers : outdatedHeaders(headers, outdated);
    return new StatusError("PERMISSION_DENIED", reason, all);
  }

  /** Whether a verified refusal from `peer` reports that this node's directory is outdated. */
  outdatedToldBy(peer: NodeId, trailers: ReceivedHeaders): boolean {
    return readOutdated(trailers, this.identity, peer, this.#options.directory);
  }

  /** Returns the index of this node's removal, if a verified refusal from `peer` reports one. */
  removalToldBy(peer: NodeId, trailers: ReceivedHeaders): LogIndex | undefined {
    return readRemoval(trailers, this.identity, peer, this.#options.directory);
  }

  #refuseFormer(peer: PeerIdentity): Refused | undefined {
    const isFormer = this.#options.directory.isFormer?.(peer.nodeId, peer.instanceId) === true;
    return isFormer ? this.#refuse(peer.nodeId, formerReason(peer)) : undefined;
  }

  #verify(headers: ReceivedHeaders, expected?: NodeId, address?: string): Admission {
    const read = readIdentity(headers);
    if (read.kind === "malformed") return this.#refuse(expected ?? (0 as NodeId), read.reason);
    const peer = read.identity;
    if (expected !== undefined && expected !== peer.nodeId) {
      return this.#refuse(
        expected,
        `expected node ${expected} at ${address}, but node ${peer.nodeId} responded`,
      );
    }
    const { directory, secret } = this.#options;
    const isCaller = expected === undefined;
    const reason =
      secret?.refuse(headers, peer) ??
      refusePeer(this.identity, peer, directory) ??
      refuseOldRelease(peer) ??
      (isCaller ? this.#refuseUnrecorded(peer) : undefined) ??
      this.#options.logs?.heard(peer);
    if (reason !== undefined) return this.#refuse(peer.nodeId, reason);
    return this.#verifyIncarnation(peer, isCaller);
  }

  /** Lets a removed directory pass, so that a later check can report its removal index. */
  #refuseUnrecorded(peer: PeerIdentity): string | undefined {
    const removedBy = this.#options.directory.removalOf?.(peer.nodeId, peer.instanceId);
    return removedBy === undefined ? this.guard?.refuse(peer) : undefined;
  }

  #verifyIncarnation(peer: PeerIdentity, isCaller: boolean): Admission {
    const { starts, reconnect } = this.#options;
    const verdict = starts?.judge(peer, isCaller) ?? { kind: "current" };
    if (verdict.kind === "current") return { peer };
    const refused = this.#refuse(peer.nodeId, verdict.reason);
    if (verdict.kind === "outdated" && peer.start !== undefined) {
      return { ...refused, outdated: peer.start };
    }
    reconnect?.(peer.nodeId);
    return refused;
  }

  /** Updates the peer's address. Outbound calls skip this, as the peer was already reached. */
  #admitInbound(peer: PeerIdentity): Admission {
    if (peer.address !== undefined) this.#options.relocate?.(peer.nodeId, peer.address);
    return this.#admit(peer);
  }

  #admit(peer: PeerIdentity): Admission {
    this.#refusals.clear(peer.nodeId);
    this.#peers.set(peer.nodeId, peer);
    const { address, zone = "", profile } = peer;
    this.#places.set(
      peer.nodeId,
      address === undefined ? undefined : placeOf(address, zone, profile),
    );
    if (this.#peers.size > peersMax) this.#forgetUnrecorded();
    this.#options.starts?.met(peer);
    this.#options.onContact(peer);
    return { peer };
  }

  #forgetUnrecorded(): void {
    const { directory } = this.#options;
    const oldest = [...this.#peers.keys()].find((id) => directory.instanceOf(id) === undefined);
    if (oldest === undefined) return;
    this.#peers.delete(oldest);
    this.#places.delete(oldest);
  }

  #refuse(peer: NodeId, reason: string): Refused {
    this.#options.metrics.peersRefused++;
    this.#refusals.warn(peer, `refused a peer: ${reason}`);
    return { reason };
  }
}
