import { describe, expect, it } from "vitest";
import { MapNode, sharedState } from "../../../../server/test/map-node.js";
import { VirtualClock } from "../../driver/testing/virtual-clock.js";
import { ANONYMOUS } from "../../kv-node/caller.js";
import { STREAM_DEFAULTS } from "../limits.js";
import { NodeOperations } from "./node-operations.js";

describe("NodeOperations", () => {
  it("runs at most sessionScansMax scans at a time, but eventually runs them all", async () => {
    const node = new MapNode(1, sharedState(["a:1"]));
    const clock = new VirtualClock();
    const answered: number[] = [];
    const operations = new NodeOperations({
      node,
      caller: ANONYMOUS,
      limits: { ...STREAM_DEFAULTS, sessionScansMax: 2 },
      clock,
      answers: { hasRoom: true },
      sink: {
        add: ({ id }) => answered.push(id),
        addLong: ({ id }) => answered.push(id),
        unreadBytes: 0,
      },
      onBug: (error) => expect.unreachable(String(error)),
    });
    for (const id of [1, 2, 3, 4, 5]) {
      operations.start({ kind: "scan", id, timeoutMs: 0, prefix: Buffer.from("k"), policy: 2 });
    }
    expect(node.seen).toHaveLength(2);
    await clock.turn();
    expect(answered).toEqual([1, 2, 3, 4, 5]);
  });
});
