import type { LogIndex, NodeId } from "../../base/ids.ts";
import type { Logger } from "../../base/ports/logger.ts";
import { isSameAddress } from "../../member/node/members/member-place.ts";
import { PeerAdmission } from "../../member/node/members/peer-admission.ts";
import { PeerLinks } from "../../member/node/members/peer-links.ts";
import type { PeerWayParts } from "../../member/node/members/start-member.ts";
import type { Member } from "../../raft/membership/configuration.ts";
import type { Process } from "../world/process.ts";
import { AdmittedPeers } from "./admitted-peers.ts";

/** A process's link to a member at one of its known addresses. */
export interface AddressLink {
  readonly address: string;
  /** Whether the handshake succeeded and the member is still reachable. */
  readonly isGreeted: boolean;
  close(): void;
}

export interface ProcessPeersSetup {
  readonly process: Process;
  readonly parts: PeerWayParts;
  readonly logger: Logger;
  /** Called when a peer reports that entry `by` removed this node. */
  readonly onRemoved: (by: LogIndex) => void;
  /** Whether this member completed a handshake at this address and is still reachable. */
  readonly isGreeted: (known: AdmittedPeers, peer: number, address: string) => boolean;
}

/** How long to keep an idle link to a removed member. */
const lingerMs = 2_000;
const prepareEveryMs = 500;

/** One process's view of its peers' identities and addresses. */
export class ProcessPeers {
  readonly process: Process;
  readonly admission: PeerAdmission;
  readonly known: AdmittedPeers;
  readonly links: PeerLinks<AddressLink>;
  /** The address at which a peer last reached this process. */
  calledAt = "";
  /** The connected processes, by member id. */
  readonly #connected = new Map<number, Process>();
  #preparedMs = Number.NEGATIVE_INFINITY;

  constructor({ process, parts, logger, isGreeted, onRemoved }: ProcessPeersSetup) {
    this.process = process;
    this.links = new PeerLinks({
      open: (peer, address) => {
        const { known } = this;
        return {
          address,
          get isGreeted() {
            return isGreeted(known, peer, address);
          },
          close: () => undefined,
        };
      },
      lingerMs,
      setTimer: (delayMs, run) => {
        const event = process.schedule(delayMs, run);
        return {
          cancel: () => {
            event.cancelled = true;
          },
        };
      },
    });
    this.admission = new PeerAdmission({
      ...parts,
      logger,
      onRemoved,
      metrics: { peersRefused: 0 },
      relocate: (peer, address) => this.links.relocate(peer, address),
    });
    this.known = new AdmittedPeers(
      this.admission,
      (id) => this.links.addressOf(id as NodeId) ?? "",
    );
  }

  /** Records a successful outbound connection to a member. */
  connected(member: number, to: Process): void {
    this.#connected.set(member, to);
  }

  /** Yields the members to connect to eagerly, as the production transport does. */
  *toPrepare(): Iterable<NodeId> {
    const { nowMs } = this.process;
    if (nowMs - this.#preparedMs < prepareEveryMs) return;
    this.#preparedMs = nowMs;
    for (const peer of this.links.members) {
      if (this.#connected.get(peer)?.alive !== true) yield peer;
    }
  }

  setMembers(members: readonly Member[]): void {
    const others = members.filter(({ id }) => id !== this.process.nodeId);
    this.links.setMembers(new Map(others.map(({ id, address }) => [id, address])));
  }

  isReachedAt(member: NodeId, address: string): boolean {
    if (member === this.process.nodeId) return isSameAddress(this.calledAt, address);
    const link = this.links.connected(member);
    return link?.isGreeted === true && isSameAddress(link.address, address);
  }
}
