import { beforeEach, describe, expect, it } from "vitest";
import { type NodeId, nodeId } from "../../../base/ids.ts";
import type {
  DirectoryStart,
  KnownStart,
  StartRecords,
} from "../../../raft/ports/storage-engine.ts";
import { startAfter } from "../../../raft/start-lineage.ts";
import { IncarnationTracker } from "./incarnation-tracker.ts";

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

/** Builds the incarnation that node 2 presents: its start count and nonce. */
const shows = (count: number, nonce: string, instanceId = directory) => ({
  nodeId: two,
  instanceId,
  start: { count, nonce },
});
const judged = (shown: Parameters<IncarnationTracker["judge"]>[0], isCaller = true) =>
  starts.judge(shown, isCaller).kind;

/** Returns node 2's incarnation after `times` more restarts, with nonces that begin with `mark`. */
function restarted({ start }: { start: DirectoryStart }, times: number, mark: string) {
  let last = start;
  for (let n = 0; n < times; n++) last = startAfter(last, `${mark}${last.count}`.padEnd(16, "f"));
  return { nodeId: two, instanceId: directory, start: last };
}

describe("IncarnationTracker", () => {
  it.each([4, 5, 67])(
    "refuses a data directory that was restored from an old copy and then started %i times",
    (times) => {
      const copied = shows(1, "0".repeat(16));
      const member = restarted(copied, 3, "a");
      starts.met(member);
      expect(judged(restarted(copied, times, "b"))).toBe("outdated");
      expect(judged(restarted(member, times - 3, "a"))).toBe("current");
    },
  );

  it("trusts an inconclusive incarnation history only until a copy of the data directory has been seen", () => {
    const copied = shows(1, "0".repeat(16));
    const member = restarted(copied, 1, "a");
    starts.met(member);
    expect(restarted(member, 500, "a").start.lineage).toHaveLength(384);
    expect(judged(restarted(member, 500, "a"))).toBe("current");
    expect(judged(restarted(copied, 1, "b"))).toBe("outdated");
    expect(judged(restarted(copied, 500, "b"))).toBe("outdated");
  });

  it("accepts the same incarnation again and every later one", () => {
    starts.met(shows(1, "a"));
    expect(judged(shows(1, "a"))).toBe("current");
    expect(judged(shows(2, "b"))).toBe("current");
    starts.met(shows(2, "b"));
    expect(remembered.get(two)).toEqual({ instanceId: directory, count: 2, nonce: "b" });
  });

  it("refuses a restored data directory even if its startup count equals the last count seen", () => {
    starts.met(shows(5, "e"));
    expect(judged(shows(3, "x"))).toBe("outdated");
    expect(judged(shows(5, "x"))).toBe("outdated");
    expect(judged(shows(5, "x"), false)).toBe("outdated");
  });

  it("refuses an inbound connection from a copied directory while the original is connected", () => {
    starts.met(shows(5, "e"));
    starts.isConnected = (id) => id === two;
    expect(judged(shows(6, "copy"))).toBe("contended");
    // A node that responds at the member's address is the member, restarted before the old
    // connection broke.
    expect(judged(shows(6, "copy"), false)).toBe("current");
  });

  it("refuses all incarnations of a directory that lost acknowledged entries", () => {
    starts.met(shows(5, "e"));
    starts.lost(two);
    expect(judged(shows(5, "e"))).toBe("outdated");
    expect(judged(shows(6, "f"))).toBe("outdated");
    expect(judged(shows(1, "new", "7".repeat(32)))).toBe("current");
  });

  it("accepts a new directory, and members that do not track incarnations", () => {
    starts.met(shows(5, "e"));
    expect(judged(shows(1, "x", "7".repeat(32)))).toBe("current");
    expect(judged({ nodeId: two, instanceId: directory, start: undefined })).toBe("current");
    expect(new IncarnationTracker(undefined).judge(shows(1, "x"), true).kind).toBe("current");
  });
});
