import type { NodeId } from "../../../base/ids.ts";
import type { DirectoryStart, StartRecords } from "../../../raft/ports/storage-engine.ts";
import { descendsFrom } from "../../../raft/start-lineage.ts";
import type { PeerIdentity } from "./handshake.ts";

/** The result of checking a member's incarnation. */
export type StartVerdict =
  | { readonly kind: "current" }
  /** Another process appears to be running on the same directory. */
  | { readonly kind: "contended"; readonly reason: string }
  /** The directory was copied or restored to an earlier state. */
  | { readonly kind: "outdated"; readonly reason: string };

type Shown = Pick<PeerIdentity, "nodeId" | "instanceId" | "start"> & {
  /** Whether the member knows that its directory is a copy, and is recovering from that. */
  readonly isCopy?: boolean | undefined;
};

/**
 * Tracks the newest known incarnation of each member's data directory. Each startup creates a new
 * incarnation by incrementing a count and generating a nonce, so a copied or restored directory
 * presents an incarnation that does not descend from the newest. Such a directory lacks the entries
 * that the member has acknowledged since the copy, and could vote twice.
 */
export class IncarnationTracker {
  readonly #records: StartRecords | undefined;
  /** Whether the process of a member's newest incarnation is connected. */
  isConnected: (peer: NodeId) => boolean = () => false;
  /** Instance IDs of directories that have lost log entries. */
  readonly #lost = new Set<string>();

  constructor(records: StartRecords | undefined) {
    this.#records = records;
  }

  /** The incarnation of this node's own directory. */
  get own(): DirectoryStart | undefined {
    return this.#records?.own;
  }

  /** Whether this node's own directory is a copy that may still lack what the node has promised. */
  get isCopy(): boolean {
    return this.#records?.marks?.isCopy === true;
  }

  /** Records that this node's directory has everything that its original had promised. */
  confirmCopy(): void {
    void this.#records?.mark?.({ isCopy: undefined });
  }

  /** The reason why this node's own directory must be replaced, if it must. */
  get abandoned(): string | undefined {
    return this.#records?.marks?.abandoned;
  }

  /** Marks this node's own directory for replacement at the next startup. Never rejects. */
  async abandon(reason: string): Promise<void> {
    await this.#records?.mark?.({ abandoned: reason });
  }

  /** Marks a member's directory, and its later incarnations, as missing acknowledged entries. */
  lost(id: NodeId): void {
    const known = this.#records?.of(id);
    if (known !== undefined) this.#lost.add(known.instanceId);
  }

  /** Records the incarnation that a member presented as its newest. */
  met({ nodeId: id, instanceId, start }: Shown): void {
    if (start !== undefined) this.#records?.remember(id, { instanceId, ...start });
  }

  /**
   * `isCaller` is true for an inbound connection. A node that responds at a member's address is
   * taken to be that member.
   */
  judge({ nodeId: id, instanceId, start, isCopy }: Shown, isCaller: boolean): StartVerdict {
    const known = this.#records?.of(id);
    if (this.#records === undefined || start === undefined) return current;
    if (this.#lost.has(instanceId)) {
      const reason = `node ${id} is missing entries that it had acknowledged: ${explanation}`;
      return { kind: "outdated", reason };
    }
    // Of copies that were made one after the other, the later ones know starts that the earlier lack.
    const areCopies = isCopy === true && this.isCopy;
    const isOther = known?.instanceId === instanceId && known.nonce !== start.nonce;
    // If the incarnation history is too short to decide, trust the incarnation unless a copy of the
    // directory is known to exist, because a supervisor may restart that copy any number of times.
    if (isOther && !areCopies && !(descendsFrom(start, known) ?? known.hasFork !== true)) {
      // A lower count may just be a delayed message from an earlier process.
      if (start.count >= known.count) this.#records.remember(id, { ...known, hasFork: true });
      return { kind: "outdated", reason: `${describeFork(id, start, known)}: ${explanation}` };
    }
    if (isOther && isCaller && this.isConnected(id)) {
      const reason =
        `two nodes claim to be node ${id}: one is running, and another presents a newer ` +
        "incarnation of the same data directory, which may have been copied";
      return { kind: "contended", reason };
    }
    return current;
  }
}

function describeFork(id: NodeId, { count }: DirectoryStart, known: DirectoryStart): string {
  const seen = count >= known.count ? "a different incarnation" : "incarnation";
  return `node ${id} presents incarnation ${count} of its data directory, but ${seen} ${known.count} has already been seen`;
}

const current: StartVerdict = { kind: "current" };

const explanation =
  "the directory was copied or restored to an earlier state, and cannot be trusted";
