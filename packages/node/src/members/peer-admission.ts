import type { DirectoryStart, Logger, LogIndex, NodeId } from "@d-engine/core";
import type { MemorySize } from "@d-engine/kv";
import type { CallHeaders, ReceivedHeaders } from "@d-engine/rpc";
import type { Place } from "../driver/membership/system-command.js";
import { StatusError } from "../streams/served-call.js";
import {
  formerHeaders,
  formerReason,
  type InstanceDirectory,
  identityHeaders,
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
} from "./handshake.js";
import type { IncarnationTracker } from "./incarnation-tracker.js";
import type { MemberGuard } from "./member-guard.js";
import type { PeerProof } from "./peer-proof.js";
import { PeerWarnings } from "./peer-warnings.js";

/** What came of a look at the other side of a connection. */
export type Admission = { readonly peer: PeerIdentity } | Refused;

export interface Refused {
  readonly reason: string;
  /** It was a member, and the entry `by` removed it. */
  readonly removed?: { readonly peer: PeerIdentity; readonly by: LogIndex };
  /** The start that it shows is not the newest of its data directory. */
  readonly outdated?: DirectoryStart;
}

export interface PeerAdmissionOptions {
  /** Of this node. */
  readonly identity: PeerIdentity;
  /** Who is recorded under which id; asked at every connection. */
  readonly directory: InstanceDirectory;
  /** What a peer must prove to know; `undefined`: nothing. */
  readonly secret?: PeerProof | undefined;
  /** Restricts callers while authentication is enabled and there is no secret. */
  readonly guard?: MemberGuard | undefined;
  /** A member showed itself and nothing speaks against it; called at every connection. */
  readonly onContact: (peer: PeerIdentity) => void;
  /** Which starts of the members' data directories were met. */
  readonly starts?: IncarnationTracker | undefined;
  /** Connects to the member anew: who answers at its address is the one that counts. */
  readonly reconnect?: ((peer: NodeId) => void) | undefined;
  /** The member has called, and says that it is reached here. */
  readonly relocate?: ((peer: NodeId, address: string) => void) | undefined;
  /** A member has called, and says that the entry `by` removed the directory of this node. */
  readonly onRemoved?: ((by: LogIndex) => void) | undefined;
  readonly logger: Logger;
  /** Monotonic time, to rate-limit the log of refusals. @defaultValue the limit is never reset */
  readonly nowMs?: (() => number) | undefined;
  /** Counts who was refused. */
  readonly metrics: { peersRefused: number };
}

/** Most peers whose announcements are kept. Without a secret or users, callers can choose any node id. */
const peersMax = 1_024;

/**
 * Decides who is on the other side of a connection, and says who this node is. Both ends ask it
 * before they believe a message (rule R13).
 */
export class PeerAdmission {
  readonly identity: PeerIdentity;
  readonly guard: MemberGuard | undefined;
  readonly #options: PeerAdmissionOptions;
  readonly #ownHeaders: CallHeaders;
  readonly #refusals: PeerWarnings;
  /** What each peer said of itself at its last contact. */
  readonly #peers = new Map<NodeId, PeerIdentity>();
  /** Kept ready, as every status of the node asks for all of them. */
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

  /** Who this node is, for a call of `called` or an answer that begins now. */
  ownHeaders(called?: NodeId): CallHeaders {
    const { directory } = this.#options;
    const own = recordedHeaders(this.#ownHeaders, this.identity, directory);
    return called === undefined ? own : formerHeaders(own, called, directory);
  }

  /** What the peer announced at its last contact; 0 before the first. */
  featureLevelOf(peer: NodeId): number {
    return this.#peers.get(peer)?.featureLevel ?? 0;
  }

  /** What the store of the peer may take, as it announced at its last contact, if it did. */
  roomOf(peer: NodeId): MemorySize | undefined {
    return this.#peers.get(peer)?.room;
  }

  /** Where the peer is, as it announced at its last contact, if it did. */
  placeOf(peer: NodeId): Place | undefined {
    return this.#places.get(peer);
  }

  /** Looks at who calls. */
  admitCaller(headers: ReceivedHeaders): Admission {
    const seen = this.#lookAt(headers);
    if ("reason" in seen) return seen;
    const { peer } = seen;
    const by = this.#options.directory.removalOf?.(peer.nodeId, peer.instanceId);
    // A removed node still knows our instance id, and must not be able to stop us with it.
    const ownRemoval = by === undefined ? readOwnRemoval(headers, this.identity) : undefined;
    if (ownRemoval !== undefined) this.#options.onRemoved?.(ownRemoval);
    if (by === undefined) return this.#refuseFormer(peer) ?? this.#metCaller(peer);
    return { ...this.#refuse(peer.nodeId, removedReason(peer, by)), removed: { peer, by } };
  }

  /**
   * Looks at who answers a call to `expected`. It is not refused for being removed: as long as a
   * leader calls it, it is to hear of its removal in the log. It is once the node is added anew, as its
   * answers would pass for those of the new directory.
   */
  admitAnswerer(headers: ReceivedHeaders, expected: NodeId, address: string): Admission {
    const seen = this.#lookAt(headers, expected, address);
    return "reason" in seen ? seen : (this.#refuseFormer(seen.peer) ?? this.#met(seen.peer));
  }

  /**
   * The error for a refused caller. Only a removed or outdated member gets our identity, which it needs to believe
   * the refusal. A stranger could replay those headers, proof included, to pose as this node.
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

  /** Whether the refusal of `peer` says, and is believed, that this node's directory is outdated. */
  outdatedToldBy(peer: NodeId, trailers: ReceivedHeaders): boolean {
    return readOutdated(trailers, this.identity, peer, this.#options.directory);
  }

  /** The entry by which this node was removed, if the refusal of `peer` says so and is believed. */
  removalToldBy(peer: NodeId, trailers: ReceivedHeaders): LogIndex | undefined {
    return readRemoval(trailers, this.identity, peer, this.#options.directory);
  }

  #refuseFormer(peer: PeerIdentity): Refused | undefined {
    const isFormer = this.#options.directory.isFormer?.(peer.nodeId, peer.instanceId) === true;
    return isFormer ? this.#refuse(peer.nodeId, formerReason(peer)) : undefined;
  }

  #lookAt(headers: ReceivedHeaders, expected?: NodeId, address?: string): Admission {
    const read = readIdentity(headers);
    if (read.kind === "malformed") return this.#refuse(expected ?? (0 as NodeId), read.reason);
    const peer = read.identity;
    if (expected !== undefined && expected !== peer.nodeId) {
      return this.#refuse(expected, `node ${peer.nodeId} answers at ${address}, not ${expected}`);
    }
    const { directory, secret } = this.#options;
    const isCaller = expected === undefined;
    const reason =
      secret?.refuse(headers, peer) ??
      refusePeer(this.identity, peer, directory) ??
      (isCaller ? this.#refuseUnrecorded(peer) : undefined);
    if (reason !== undefined) return this.#refuse(peer.nodeId, reason);
    return this.#lookAtStart(peer, isCaller);
  }

  /** A removed directory passes here, to be refused with the entry that removed it. */
  #refuseUnrecorded(peer: PeerIdentity): string | undefined {
    const removedBy = this.#options.directory.removalOf?.(peer.nodeId, peer.instanceId);
    return removedBy === undefined ? this.guard?.refuse(peer) : undefined;
  }

  #lookAtStart(peer: PeerIdentity, isCaller: boolean): Admission {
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

  /** Who answers is reached already, wherever that is. */
  #metCaller(peer: PeerIdentity): Admission {
    if (peer.address !== undefined) this.#options.relocate?.(peer.nodeId, peer.address);
    return this.#met(peer);
  }

  #met(peer: PeerIdentity): Admission {
    this.#refusals.clear(peer.nodeId);
    this.#peers.set(peer.nodeId, peer);
    const { address, zone = "" } = peer;
    this.#places.set(peer.nodeId, address === undefined ? undefined : { address, zone });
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
