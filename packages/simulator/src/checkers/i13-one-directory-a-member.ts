import type { Message, RaftStatus } from "@d-engine/core";
import type { NodeMirror } from "./node-mirror.js";
import type { Checker } from "./witness.js";

/** An entry that adds a node. */
interface Addition {
  readonly index: number;
  readonly term: number;
}

/** Who has counted an answer, and whose. */
export interface Counted {
  readonly by: NodeMirror;
  readonly status: RaftStatus;
  readonly message: Message;
  readonly from: number;
  /** The entry that admitted the directory of the sender. */
  readonly joinedAt: number;
}

/**
 * I13: a node id belongs to one data directory at a time. Once the log of a leader or a candidate adds a node, no
 * directory that the id had before is counted there: neither its votes nor what it acknowledges.
 */
export class OneDirectoryAMember implements Checker {
  readonly rule = "I13";
  readonly #additions = new Map<number, Addition[]>();
  /** Directories, by their node and the entry that admitted them. */
  readonly #counted = new Set<string>();

  stepped(_mirror: NodeMirror, status: RaftStatus, before: RaftStatus | undefined): undefined {
    const { logId, members } = status.configuration;
    if (status.role !== "leader" || before === undefined) return;
    if (logId.index <= before.configuration.logId.index) return;
    const known = new Set(before.configuration.members.map(({ id }) => id));
    for (const { id } of members) {
      if (!known.has(id)) this.#additions.set(id, [...(this.#additions.get(id) ?? []), logId]);
    }
  }

  /** Whether there is anything to look at. */
  hasAdded(id: number): boolean {
    return this.#additions.has(id);
  }

  counted({ by, status, message, from, joinedAt }: Counted): string | undefined {
    if (!isCounted(message, status)) return undefined;
    if (!status.configuration.members.some(({ id }) => id === from)) return undefined;
    const holds = ({ index, term }: Addition): boolean => by.written.holds(index, term);
    const newest = this.#additions.get(from)?.filter(holds).at(-1);
    const directory = `${from}/${joinedAt}`;
    if (newest === undefined || joinedAt >= newest.index) {
      this.#counted.add(directory);
      return undefined;
    }
    // One that joined and was never counted has promised nothing, and is as good as a new one.
    if (joinedAt > 0 && !this.#counted.has(directory)) return undefined;
    return (
      `counts ${message.kind} of node ${from} with the directory admitted by ${joinedAt}, ` +
      `which was added anew by ${newest.index}`
    );
  }
}

function isCounted(message: Message, { role, term }: RaftStatus): boolean {
  if (!("term" in message) || message.term !== term) return false;
  if (message.kind === "requestVoteResponse") return role === "candidate" && message.granted;
  return (
    message.kind === "appendEntriesResponse" &&
    role === "leader" &&
    message.result.kind === "success"
  );
}
