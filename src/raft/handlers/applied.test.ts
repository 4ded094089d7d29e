import { describe, expect, it } from "vitest";
import {
  arrangeLeader,
  configurationOf,
  DrivenNode,
} from "../../../test/raft/support/driven-node.ts";
import {
  appendAnswer,
  appendEntries,
  at,
  entries,
  logId,
  matched,
} from "../../../test/raft/support/messages.ts";

describe("onApplied", () => {
  it.each([
    { logCacheBytes: 100, kept: 0 },
    { logCacheBytes: 10_000, kept: 1 },
  ])(
    "caches entries that a peer lacks, within logCacheBytes = $logCacheBytes",
    ({ logCacheBytes, kept }) => {
      const leader = arrangeLeader({ voters: [1, 2, 3], options: { logCacheBytes } });
      leader.propose(new Uint8Array(1000));
      leader.persist();
      leader.receive(2, appendAnswer({ term: 1, result: matched([1, 2]) }));
      expect(leader.status.cachedBytes).toBeGreaterThan(1000);
      leader.step({ kind: "applied", upTo: at(2) });
      expect(Math.floor(leader.status.cachedBytes / 1000)).toBe(kept);
    },
  );

  it("caches only the newest entries once every peer has them", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3] });
    const propose = (peers: readonly number[], index: number) => {
      leader.propose(new Uint8Array(600_000));
      leader.persist();
      for (const peer of peers) {
        leader.receive(peer, appendAnswer({ term: 1, result: matched([1, index]) }));
      }
      leader.step({ kind: "applied", upTo: at(index) });
      return Math.round(leader.status.cachedBytes / 600_000);
    };
    const kept = [propose([2], 2), propose([2], 3), propose([2], 4), propose([2, 3], 5)];
    expect(kept).toEqual([1, 2, 3, 1]);
  });

  it("caches only the newest entries on a single node", () => {
    const leader = arrangeLeader({ voters: [1] });
    for (let index = 2; index < 10; index++) {
      leader.propose(new Uint8Array(600_000));
      leader.persist();
      leader.step({ kind: "applied", upTo: at(index) });
      expect(leader.status.cachedBytes).toBeLessThanOrEqual(1024 * 1024);
    }
  });

  it("caches only the newest entries on a follower, which needs them only if it becomes leader", () => {
    const follower = new DrivenNode({ term: 3, log: [1] });
    follower.tick();
    for (let index = 2; index < 10; index++) {
      const [entry] = entries(index, [3]);
      const payload = { kind: "command", command: new Uint8Array(600_000) } as const;
      const prev = [index === 2 ? 1 : 3, index - 1] as const;
      const next = { prev, entries: [{ ...entry!, payload }], commit: index };
      follower.receive(2, appendEntries({ term: 3, from: 2, ...next }));
      follower.persist();
      follower.step({ kind: "applied", upTo: at(index) });
      expect(Math.round(follower.status.cachedBytes / 600_000)).toBe(1);
    }
  });

  it("keeps applied entries cached until they are durable locally", () => {
    const leader = arrangeLeader({ voters: [1, 2, 3], options: { logCacheBytes: 0 } });
    leader.propose("a");
    for (const peer of [2, 3]) {
      leader.receive(peer, appendAnswer({ term: 1, result: matched([1, 2]) }));
    }
    leader.step({ kind: "applied", upTo: at(2) });
    expect(leader.status).toMatchObject({ appliedIndex: 2, durableIndex: 1 });
    expect(leader.status.cachedBytes).toBeGreaterThan(0);
    leader.persist();
    expect(leader.status.cachedBytes).toBe(0);
  });

  it("ignores applied notifications from before a snapshot install, but not later ones", () => {
    const follower = new DrivenNode({ term: 3, log: [1, 1], commit: 2, applied: 0 });
    follower.tick();
    const configuration = configurationOf({});
    const lastIncluded = logId([3, 9]);
    const requestId = follower.nextRequest();
    follower.step({ kind: "snapshotReceived", requestId, lastIncluded, configuration });
    follower.step({ kind: "applied", upTo: at(2) });
    follower.step({ kind: "applied", upTo: at(9) });
    expect(follower.status).toMatchObject({ appliedIndex: 9 });
    const next = { prev: [3, 9] as const, entries: entries(10, [3, 3]), commit: 11 };
    follower.receive(2, appendEntries({ term: 3, from: 2, ...next }));
    follower.step({ kind: "applied", upTo: at(11) });
    expect(() => follower.step({ kind: "applied", upTo: at(10) })).toThrow(
      "applied 10 is out of range: previously applied 11",
    );
  });

  it.each([
    { name: "decreases", upTo: 0 },
    { name: "exceeds the entries handed to the driver", upTo: 2 },
  ])("halts if the applied index $name", ({ upTo }) => {
    const leader = arrangeLeader({ voters: [1] });
    leader.step({ kind: "applied", upTo: at(1) });
    expect(() => leader.step({ kind: "applied", upTo: at(upTo) })).toThrow(`applied ${upTo}`);
  });
});
