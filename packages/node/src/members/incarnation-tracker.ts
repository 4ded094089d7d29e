import { type DirectoryStart, descendsFrom, type NodeId, type StartRecords } from "@d-engine/core";
import type { PeerIdentity } from "./handshake.js";

/** What is found of the start that a member shows. */
export type StartVerdict =
  | { readonly kind: "current" }
  /** Another process runs on the same directory, as far as is known. */
  | { readonly kind: "contended"; readonly reason: string }
  /** The directory was copied, or set back to an earlier state. */
  | { readonly kind: "outdated"; readonly reason: string };

type Shown = Pick<PeerIdentity, "nodeId" | "instanceId" | "start">;

/**
 * The newest start of each member's data directory that this node has met. Each start counts one up and draws
 * a nonce. So a copy of a directory, and one that an old snapshot of its volume was put over, show a start
 * that does not descend from the newest: they lack what the member has acknowledged since, and may vote twice.
 */
export class IncarnationTracker {
  readonly #records: StartRecords | undefined;
  /** Whether the process of a member's newest start is connected. */
  isConnected: (peer: NodeId) => boolean = () => false;
  /** Directories whose log has lost entries, by the instance ids of their nodes. */
  readonly #lost = new Set<string>();

  constructor(records: StartRecords | undefined) {
    this.#records = records;
  }

  /** Of this node's own directory. */
  get own(): DirectoryStart | undefined {
    return this.#records?.own;
  }

  /** The directory that this member showed last lacks what it had acknowledged: no later start brings it back. */
  lost(id: NodeId): void {
    const known = this.#records?.of(id);
    if (known !== undefined) this.#lost.add(known.instanceId);
  }

  /** The member has shown itself, and this is the start that counts from now on. */
  met({ nodeId: id, instanceId, start }: Shown): void {
    if (start !== undefined) this.#records?.remember(id, { instanceId, ...start });
  }

  /** `isCaller`: who shows it has called. Who answers at the address of a member is that member. */
  judge({ nodeId: id, instanceId, start }: Shown, isCaller: boolean): StartVerdict {
    const known = this.#records?.of(id);
    if (this.#records === undefined || start === undefined) return current;
    if (this.#lost.has(instanceId)) {
      const reason = `node ${id} lacks entries that it had acknowledged: ${wayOut}`;
      return { kind: "outdated", reason };
    }
    const isOther = known?.instanceId === instanceId && known.nonce !== start.nonce;
    // A lineage that is too short to tell is believed, unless a copy is known to be about: a supervisor may
    // start that one any number of times.
    if (isOther && !(descendsFrom(start, known) ?? known.hasFork !== true)) {
      // A lower count may be a late word of an earlier process.
      if (start.count >= known.count) this.#records.remember(id, { ...known, hasFork: true });
      return { kind: "outdated", reason: `${describeFork(id, start, known)}: ${wayOut}` };
    }
    if (isOther && isCaller && this.isConnected(id)) {
      const reason =
        `two nodes claim to be node ${id}: one runs, and another shows a newer start of the same data ` +
        "directory, which was copied perhaps";
      return { kind: "contended", reason };
    }
    return current;
  }
}

function describeFork(id: NodeId, { count }: DirectoryStart, known: DirectoryStart): string {
  const seen = count >= known.count ? "a different start" : "start";
  return `node ${id} shows start ${count} of its data directory, but ${seen} ${known.count} was seen already`;
}

const current: StartVerdict = { kind: "current" };

const wayOut = "the directory was copied, or set back to an earlier state, and cannot be relied on";
