import { describe, expect, it } from "vitest";
import { configurationOf } from "../../../test/raft/support/driven-node.ts";
import {
  appendAnswer,
  appendEntries,
  at,
  batch,
  effects,
  entries,
  entry,
  id,
  installed,
  installSnapshot,
  inTerm,
  logId,
  matched,
  type Position,
  preVote,
  requestVote,
  voteAnswer,
} from "../../../test/raft/support/messages.ts";
import type { RequestId } from "../../base/ids.ts";
import type { Effects } from "../effects.ts";
import type { Entry } from "../entry.ts";
import type { MembershipConfiguration } from "../membership/configuration.ts";
import type { Message } from "../message.ts";
import type { RaftStatus } from "../status.ts";
import { ClusterChecker } from "./cluster-checker.ts";

/** Builds a self-consistent status. */
function status(fields: {
  readonly id: number;
  readonly term?: number;
  readonly log?: readonly Entry[];
  readonly base?: Position;
  readonly commit?: number;
  readonly applied?: number;
  readonly leads?: boolean;
  readonly members?: MembershipConfiguration;
}): RaftStatus {
  const last = fields.log?.at(-1);
  const base = logId(fields.base ?? [0, 0]);
  const configuration = fields.members ?? bootstrap;
  return {
    id: id(fields.id),
    role: fields.leads === true ? "leader" : "follower",
    term: inTerm(fields.term ?? last?.term ?? base.term),
    votedFor: fields.leads === true ? id(fields.id) : undefined,
    leaderId: fields.leads === true ? id(fields.id) : undefined,
    leaderReady: false,
    base,
    last: logId([last?.term ?? base.term, last?.index ?? base.index]),
    commitIndex: at(fields.commit ?? base.index),
    appliedIndex: at(fields.applied ?? base.index),
    durableIndex: at(base.index),
    configuration,
    committedConfiguration: bootstrap,
    changeOutstanding: false,
    peers: [],
    spareVoters: undefined,
    pendingReads: 0,
    uncommittedBytes: 0,
    cachedBytes: 0,
    droppedMessages: 0,
  };
}

const origin = logId([0, 0]);
const bootstrap = configurationOf({ voters: [1, 2, 3] });

/** A checker whose nodes start with these logs, all durable. */
function started(...logs: readonly Entry[][]): ClusterChecker {
  const checker = new ClusterChecker();
  logs.forEach((log, offset) => {
    const node = { id: offset + 1, log };
    const found = { hardState: undefined, base: origin, entries: log };
    checker.started(id(node.id), found, status(node));
  });
  return checker;
}

function hardState(term: number, votedFor?: number, promiseMs = 1000) {
  const vote = votedFor === undefined ? undefined : id(votedFor);
  return { term: inTerm(term), votedFor: vote, minElectionTimeoutMs: promiseMs };
}

function written(number: number, fields: Partial<Effects>): Effects {
  return effects({ batch: batch(number), ...fields });
}

describe("ClusterChecker", () => {
  it("rejects two leaders in one term, even across restarts", () => {
    const checker = started([], [], []);
    checker.stepped(id(1), effects({}), status({ id: 1, term: 4, leads: true }));
    expect(() =>
      checker.stepped(id(2), effects({}), status({ id: 2, term: 4, leads: true })),
    ).toThrow("I1: nodes 1 and 2 both lead term 4");
  });

  it("rejects a leader that overwrites one of its entries", () => {
    const log = entries(1, [1, 1]);
    const checker = started(log);
    checker.stepped(id(1), effects({}), status({ id: 1, log, leads: true }));
    const replaced = written(1, { append: [log[1]!] });
    expect(() => checker.stepped(id(1), replaced, status({ id: 1, log, leads: true }))).toThrow(
      "I2: leader 1 replaces 2 of 2",
    );
  });

  it("rejects an entry with two different predecessors or payloads", () => {
    expect(() => started(entries(1, [1, 3]), entries(1, [2, 3]))).toThrow("I3: (3, 2)");
    expect(() => started([entry([1, 1], "a")], [entry([1, 1], "b")])).toThrow("I3: (1, 1)");
  });

  /** Node 1 has committed entry (1, 1) in term 1. Nodes 1 and 2 have the entry. */
  function committed(): ClusterChecker {
    const log = entries(1, [1]);
    const checker = started(log, log, []);
    checker.stepped(id(1), effects({ apply: log }), status({ id: 1, log, commit: 1 }));
    return checker;
  }

  it("rejects a leader that lacks an entry committed in an earlier term", () => {
    committed().stepped(id(3), effects({}), status({ id: 3, term: 1, leads: true }));
    expect(() =>
      committed().stepped(id(3), effects({}), status({ id: 3, term: 2, leads: true })),
    ).toThrow("I4: leader 3 of term 2 lacks (1, 1)");
  });

  it("rejects applying a different entry at an index, or skipping an index", () => {
    const other = entries(1, [2]);
    const checker = committed();
    checker.stepped(id(3), written(1, { append: other }), status({ id: 3, log: other }));
    const applied = status({ id: 3, log: other, commit: 1 });
    expect(() => checker.stepped(id(3), effects({ apply: other }), applied)).toThrow("I5: node 3");
    const gap = effects({ apply: entries(3, [1]) });
    expect(() =>
      committed().stepped(id(1), gap, status({ id: 1, log: entries(1, [1]), commit: 1 })),
    ).toThrow("I5: node 1 applies 3 after");
  });

  /** A configuration created by the entry at `index`. */
  function members(index: number, ...voters: number[]): MembershipConfiguration {
    return { ...configurationOf({ voters }), logId: logId([1, index]) };
  }

  it("rejects a membership change by a leader that has committed nothing in its term", () => {
    const log = entries(1, [1, 1]);
    const checker = started(log, log, log);
    checker.stepped(id(1), effects({}), status({ id: 1, log, term: 2, leads: true }));
    const changed = status({ id: 1, log, term: 2, leads: true, members: members(3, 1, 2) });
    expect(() => checker.stepped(id(1), effects({}), changed)).toThrow("I8: leader 1 changes");
  });

  it("rejects a second membership change before the first is committed", () => {
    const checker = committed();
    const fields = { id: 1, log: entries(1, [1]), commit: 1, leads: true };
    checker.stepped(id(1), effects({}), status({ ...fields, members: members(2, 1, 2) }));
    const again = status({ ...fields, members: members(3, 1) });
    expect(() => checker.stepped(id(1), effects({}), again)).toThrow(
      "I8: leader 1 changes the configuration at index 2 while the commit index is 1",
    );
  });

  it("rejects active configurations whose quorums do not overlap", () => {
    const fields = { log: entries(1, [1]), commit: 1, leads: true };
    const apart = members(2, 3);
    const act = (checker: ClusterChecker, n: number, configuration: MembershipConfiguration) =>
      checker.stepped(id(n), effects({}), status({ id: n, ...fields, members: configuration }));
    expect(() => act(committed(), 1, apart)).toThrow(
      "I8: node 1 uses the configuration at index 2",
    );
    // Node 3 lacks committed entries, so it cannot win an election whatever its configuration.
    const behind = status({ id: 3, members: apart });
    committed().stepped(id(3), effects({}), behind);
    act(committed(), 1, members(2, 1, 2));
  });

  it("rejects a commit that is not durable on a majority", () => {
    const log = entries(1, [1]);
    const commitAfter = (synced: boolean) => {
      const checker = started(log, [], []);
      checker.stepped(id(2), written(1, { append: log }), status({ id: 2, log }));
      if (synced) checker.synced(id(2), batch(1));
      checker.stepped(id(1), effects({ apply: log }), status({ id: 1, log, commit: 1 }));
    };
    expect(() => commitAfter(false)).toThrow("I7: node 1 commits (1, 1)");
    commitAfter(true);
  });

  it("rejects a restart that lost a durable batch or recovered batches out of order", () => {
    const log = entries(1, [1, 1]);
    const after = (synced: number) => {
      const checker = started([]);
      for (const added of log) {
        const effect = written(added.index, { append: [added] });
        checker.stepped(id(1), effect, status({ id: 1, log: log.slice(0, added.index) }));
      }
      if (synced > 0) checker.synced(id(1), batch(synced));
      return checker;
    };
    const restart = (checker: ClusterChecker, found: readonly Entry[]) =>
      checker.started(
        id(1),
        { hardState: undefined, base: origin, entries: found },
        status({ id: 1, log: found }),
      );
    for (const kept of [1, 2]) restart(after(1), log.slice(0, kept));
    expect(() => restart(after(1), [])).toThrow("I7: node 1 starts");
    expect(() => restart(after(2), log.slice(0, 1))).toThrow("I7: node 1 starts");
    expect(() => restart(after(0), [entry([2, 1])])).toThrow("I7: node 1 starts");
  });

  it.each([
    { name: "a vote in a term that is not durable", message: voteAnswer(5, true) },
    {
      name: "an append in a term that is not durable",
      message: appendEntries({ term: 5, from: 1 }),
    },
    { name: "a vote that differs from the durable vote", message: voteAnswer(4, true) },
    { name: "a vote request without a durable vote for itself", message: requestVote(4, [1, 1]) },
    { name: "a vote request with a log that is not durable", message: requestVote(3, [1, 2]) },
    { name: "a pre-vote beyond the durable term", message: preVote(6, [1, 1]) },
    {
      name: "an acknowledgment of an entry that is not durable",
      message: appendAnswer({ term: 4, result: matched([1, 2]) }),
    },
    {
      name: "a longer election timeout than is persisted",
      message: appendAnswer({ term: 4, result: matched([1, 1]), promiseMs: 1001 }),
    },
  ])("rejects sending $name", ({ message }) => {
    const checker = new ClusterChecker();
    const log = entries(1, [1]);
    const found = { hardState: hardState(3, 1), base: origin, entries: log };
    checker.started(id(1), found, status({ id: 1, term: 3, log }));
    const voted = written(1, { hardState: hardState(4, 3), append: [] });
    checker.stepped(id(1), voted, status({ id: 1, term: 4, log }));
    checker.synced(id(1), batch(1));
    const ahead = written(2, { hardState: hardState(5, 2), append: entries(2, [1]) });
    checker.stepped(id(1), ahead, status({ id: 1, term: 5, log: entries(1, [1, 1]) }));
    expect(() => checker.sent(id(1), { to: id(2), message })).toThrow(/I11|lease-timeouts/);
  });

  it("allows acknowledging an entry that was durable before it was replaced", () => {
    const log = entries(1, [1]);
    const checker = new ClusterChecker();
    const found = { hardState: hardState(1), base: origin, entries: log };
    checker.started(id(1), found, status({ id: 1, log }));
    const replaced = entries(1, [2]);
    const effect = written(1, { hardState: hardState(2), append: replaced });
    checker.stepped(id(1), effect, status({ id: 1, log: replaced }));
    checker.synced(id(1), batch(1));
    const message = appendAnswer({ term: 1, result: matched([1, 1]) });
    checker.sent(id(1), { to: id(2), message });
  });

  /** Entries (1, 1) to (1, 3) are committed on nodes 1 and 2. Node 3 has only (1, 1). */
  function threeCommitted(): ClusterChecker {
    const log = entries(1, [1, 1, 1]);
    const checker = started(log, log, log.slice(0, 1));
    checker.stepped(id(1), effects({ apply: log }), status({ id: 1, log, commit: 3 }));
    return checker;
  }

  /** The effects of a step that installs a snapshot ending at `label`. */
  function installing(label: Position, reset: boolean): Effects {
    const lastIncluded = logId(label);
    const replies = [{ kind: "installed" as const, requestId: 1 as RequestId, lastIncluded }];
    return reset ? written(1, { resetLog: lastIncluded, replies }) : effects({ replies });
  }

  it("rejects a snapshot of uncommitted entries, or one installed before it is durable", () => {
    const checker = threeCommitted();
    expect(() => checker.snapshotSaved(id(1), logId([1, 4]))).toThrow("I5: node 1 has a snapshot");
    expect(() => checker.snapshotSaved(id(1), logId([2, 3]))).toThrow("I5: node 1 has a snapshot");
    const jumped = status({ id: 3, base: [1, 3] });
    expect(() => checker.stepped(id(3), installing([1, 3], true), jumped)).toThrow(
      "I7: node 3 installs (1, 3)",
    );
    checker.snapshotSaved(id(3), logId([1, 3]));
    expect(() => checker.stepped(id(3), installing([2, 2], false), jumped)).toThrow(
      "I5: node 3 installs (2, 2)",
    );
  });

  it("keeps checking log matching and apply order across a snapshot install", () => {
    const checker = threeCommitted();
    checker.snapshotSaved(id(3), logId([1, 3]));
    checker.stepped(id(3), installing([1, 3], true), status({ id: 3, base: [1, 3] }));
    const next = entry([2, 4]);
    const longer = status({ id: 3, base: [1, 3], log: [next], commit: 3 });
    checker.stepped(id(3), written(2, { append: [next] }), longer);
    expect(() => checker.stepped(id(3), installing([1, 3], false), longer)).toThrow(
      "I5: node 3 installs 3 after it applied 3",
    );
    const again = effects({ apply: entries(3, [1]) });
    expect(() => checker.stepped(id(3), again, longer)).toThrow("I5: node 3 applies 3 after 3");
    const wrongly = entries(1, [1, 1, 2, 2]).slice(2);
    const status2 = status({ id: 2, log: [...entries(1, [1, 1]), ...wrongly] });
    expect(() => checker.stepped(id(2), written(1, { append: wrongly }), status2)).toThrow(
      "I3: (2, 4) follows term 2 on node 2, but term 1 elsewhere",
    );
  });

  it("counts a snapshot toward leader completeness, but still requires later committed entries", () => {
    const checker = threeCommitted();
    checker.snapshotSaved(id(3), logId([1, 2]));
    checker.stepped(id(3), installing([1, 2], true), status({ id: 3, base: [1, 2] }));
    expect(() =>
      checker.stepped(id(3), effects({}), status({ id: 3, term: 2, base: [1, 2], leads: true })),
    ).toThrow("I4: leader 3 of term 2 lacks (1, 3)");
  });

  it("rejects a gap between snapshot and log, and an applied index behind the snapshot", () => {
    const log = entries(1, [1, 1, 1]);
    const purged = { id: 1, log: log.slice(2), base: [1, 2] as Position, commit: 3 };
    const noSnapshot = threeCommitted();
    expect(() => noSnapshot.stepped(id(1), effects({}), status(purged))).toThrow(
      "I9: the log of node 1 starts after 2, but its snapshot ends at 0",
    );
    const checker = threeCommitted();
    checker.snapshotSaved(id(1), logId([1, 2]));
    checker.stepped(id(1), effects({}), status(purged));
    const found = { hardState: undefined, base: logId([1, 2]), entries: log.slice(2) };
    const behind = status({ id: 1, log, commit: 3, applied: 1 });
    const whole = { hardState: undefined, base: origin, entries: log, snapshot: logId([1, 2]) };
    expect(() => checker.started(id(1), whole, behind)).toThrow("I9: node 1 starts at 1");
    checker.started(id(1), { ...found, snapshot: logId([1, 2]) }, status(purged));
  });

  it("expects recovery to reconcile the log with the snapshot", () => {
    const restart = (label: Position, found: { base: Position; log: readonly Entry[] }) => {
      const log = entries(1, [1, 1, 1]);
      const checker = started(log, log, entries(1, [1, 2]));
      checker.stepped(id(1), effects({ apply: log }), status({ id: 1, log, commit: 3 }));
      checker.snapshotSaved(id(3), logId(label));
      const { base, log: entries3 } = found;
      const recovered = { hardState: undefined, base: logId(base), entries: entries3 };
      const after = status({ id: 3, base, log: entries3, commit: label[1], applied: label[1] });
      checker.started(id(3), { ...recovered, snapshot: logId(label) }, after);
    };
    restart([1, 3], { base: [1, 3], log: [] }); // the log ends before the snapshot
    restart([1, 2], { base: [1, 2], log: [] }); // the log conflicts with the snapshot's last entry
    // the log matches the snapshot, so the tail is kept
    restart([1, 1], { base: [1, 1], log: [entry([2, 2])] });
    restart([1, 1], { base: [0, 0], log: entries(1, [1, 2]) });
    const lost = "I7: node 3 starts";
    expect(() => restart([1, 2], { base: [0, 0], log: entries(1, [1, 2]) })).toThrow(lost);
    expect(() => restart([1, 1], { base: [1, 1], log: [] })).toThrow(lost);
  });

  it("accounts for a log reset among the batches written before a crash", () => {
    const checker = threeCommitted();
    checker.snapshotSaved(id(3), logId([1, 3]));
    checker.stepped(id(3), installing([1, 3], true), status({ id: 3, base: [1, 3] }));
    const next = [entry([2, 4])];
    const longer = status({ id: 3, base: [1, 3], log: next, commit: 3 });
    checker.stepped(id(3), written(2, { append: next }), longer);
    checker.synced(id(3), batch(2));
    const found = { hardState: undefined, base: logId([1, 3]), snapshot: logId([1, 3]) };
    expect(() =>
      checker.started(id(3), { ...found, entries: [] }, status({ id: 3, base: [1, 3] })),
    ).toThrow("I7: node 3 starts");
    checker.started(id(3), { ...found, entries: next }, longer);
  });

  it("rejects sending a snapshot, or reporting it as installed, before it is durable", () => {
    const checker = threeCommitted();
    const say = (message: Message) => () => checker.sent(id(3), { to: id(1), message });
    const sending = installSnapshot({ term: 0, from: 3, label: [1, 2] });
    expect(say(installed(0, [1, 2]))).toThrow("I11: node 3 reports (1, 2) as installed");
    expect(say(sending)).toThrow("I11: node 3 sends a snapshot of (1, 2)");
    say(installed(0, [1, 1]))();
    checker.snapshotSaved(id(3), logId([1, 2]));
    say(installed(0, [1, 2]))();
    say(sending)();
  });

  it("reports the highest index committed on any node", () => {
    const checker = committed();
    expect(checker.committedIndex).toBe(1);
    expect(checker.committedEntry(at(1))).toEqual(entry([1, 1]));
    expect(checker.committedEntry(at(2))).toBeUndefined();
  });
});
