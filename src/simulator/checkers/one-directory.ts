import type { Message } from "../../raft/message.ts";
import type { RaftStatus } from "../../raft/status.ts";
import type { NodeMirror } from "./node-mirror.ts";
import type { Checker } from "./witness.ts";

/** An entry that adds a node. */
interface Addition {
  readonly index: number;
  readonly term: number;
}

/** A response that a leader or candidate may have counted toward a quorum. */
export interface Counted {
  readonly by: NodeMirror;
  readonly status: RaftStatus;
  readonly message: Message;
  readonly from: number;
  /** The index of the entry that admitted the sender's data directory. */
  readonly joinedAt: number;
}

/**
 * One directory: a node id belongs to one data directory at a time. Once a leader's or candidate's
 * log re-adds a node, votes and acknowledgments from that id's earlier directories must not count.
 */
export class OneDirectoryPerMember implements Checker {
  readonly rule = "I13";
  readonly #additions = new Map<number, Addition[]>();
  /** The directories counted so far, as `nodeId/joinedAt`. */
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

  /** Whether this node was ever added by a membership change. */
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
    // A directory that joined but was never counted has promised nothing, like a new one.
    if (joinedAt > 0 && !this.#counted.has(directory)) return undefined;
    return (
      `counts ${message.kind} from node ${from}'s old directory (admitted at ${joinedAt}), ` +
      `but the node was re-added at ${newest.index}`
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
