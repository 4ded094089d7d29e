import {
  type DirectoryStart,
  type KnownStart,
  type NodeId,
  nodeId,
  type StartRecords,
  startAfter,
} from "@d-engine/core";
import { beforeEach, describe, expect, it } from "vitest";
import { IncarnationTracker } from "./incarnation-tracker.js";

const two = nodeId(2);
const directory = "2".repeat(32);

let remembered: Map<NodeId, KnownStart>;
let starts: IncarnationTracker;
beforeEach(() => {
  remembered = new Map();
  const records: StartRecords = {
    own: { count: 1, nonce: "own" },
    of: (id) => remembered.get(id),
    remember: (id, start) => remembered.set(id, start),
  };
  starts = new IncarnationTracker(records);
});

/** What node 2 shows: which start of its directory it is, and the nonce that it drew. */
const shows = (count: number, nonce: string, instanceId = directory) => ({
  nodeId: two,
  instanceId,
  start: { count, nonce },
});
const judged = (shown: Parameters<IncarnationTracker["judge"]>[0], isCaller = true) =>
  starts.judge(shown, isCaller).kind;

/** Node 2 after more starts of its directory, whose nonces begin with `mark`. */
function restarted({ start }: { start: DirectoryStart }, times: number, mark: string) {
  let last = start;
  for (let n = 0; n < times; n++) last = startAfter(last, `${mark}${last.count}`.padEnd(16, "f"));
  return { nodeId: two, instanceId: directory, start: last };
}

describe("IncarnationTracker", () => {
  it.each([4, 5, 67])(
    "refuses a directory that was set back and then started %i times (I1)",
    (times) => {
      const copied = shows(1, "0".repeat(16));
      const member = restarted(copied, 3, "a");
      starts.met(member);
      expect(judged(restarted(copied, times, "b"))).toBe("outdated");
      expect(judged(restarted(member, times - 3, "a"))).toBe("current");
    },
  );

  it("believes a lineage that does not reach back far enough only while it knows of no copy", () => {
    const copied = shows(1, "0".repeat(16));
    const member = restarted(copied, 1, "a");
    starts.met(member);
    expect(restarted(member, 500, "a").start.lineage).toHaveLength(384);
    expect(judged(restarted(member, 500, "a"))).toBe("current");
    expect(judged(restarted(copied, 1, "b"))).toBe("outdated");
    expect(judged(restarted(copied, 500, "b"))).toBe("outdated");
  });

  it("takes each later start of a directory, and the same one again", () => {
    starts.met(shows(1, "a"));
    expect(judged(shows(1, "a"))).toBe("current");
    expect(judged(shows(2, "b"))).toBe("current");
    starts.met(shows(2, "b"));
    expect(remembered.get(two)).toEqual({ instanceId: directory, count: 2, nonce: "b" });
  });

  it("refuses a directory that was set back, even to the count that was met last", () => {
    starts.met(shows(5, "e"));
    expect(judged(shows(3, "x"))).toBe("outdated");
    expect(judged(shows(5, "x"))).toBe("outdated");
    expect(judged(shows(5, "x"), false)).toBe("outdated");
  });

  it("refuses a copy that calls while the member itself is connected", () => {
    starts.met(shows(5, "e"));
    starts.isConnected = (id) => id === two;
    expect(judged(shows(6, "copy"))).toBe("contended");
    // Who answers at the address of a member is that member: it started again before the connection broke.
    expect(judged(shows(6, "copy"), false)).toBe("current");
  });

  it("refuses a directory whose log lacks what it had acknowledged, at its later starts too", () => {
    starts.met(shows(5, "e"));
    starts.lost(two);
    expect(judged(shows(5, "e"))).toBe("outdated");
    expect(judged(shows(6, "f"))).toBe("outdated");
    expect(judged(shows(1, "new", "7".repeat(32)))).toBe("current");
  });

  it("begins anew with another directory, and asks nothing of members that count no starts", () => {
    starts.met(shows(5, "e"));
    expect(judged(shows(1, "x", "7".repeat(32)))).toBe("current");
    expect(judged({ nodeId: two, instanceId: directory, start: undefined })).toBe("current");
    expect(new IncarnationTracker(undefined).judge(shows(1, "x"), true).kind).toBe("current");
  });
});
