import { describe, expect, it } from "vitest";
import { MapNode, sharedState } from "../../../../../test/server/map-node.ts";
import { asChannelPayload, asChannelResult } from "../../../../wire/codec/channel-query.ts";
import { encodeKvQuery } from "../../../../wire/codec/kv-query-encoder.ts";
import { VirtualClock } from "../../driver/testing/virtual-clock.ts";
import { ANONYMOUS } from "../../kv-node/caller.ts";
import { STREAM_DEFAULTS } from "../limits.ts";
import { NodeOperations } from "./node-operations.ts";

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

  it("lets subscribers wait side by side, and sends only the responses that fit", async () => {
    const clock = new VirtualClock();
    const waiting: (() => void)[] = [];
    const result = asChannelResult({ link: 1, events: [new Uint8Array(600)] });
    const sink = { unreadBytes: 0, add: ({ answer }) => (sink.unreadBytes += answer.length) };
    const operations = new NodeOperations({
      node: { query: () => new Promise((resolve) => waiting.push(() => resolve(result))) },
      caller: ANONYMOUS,
      limits: { ...STREAM_DEFAULTS, sessionAnswerBytesMax: 1_000 },
      clock,
      answers: { hasRoom: true },
      sink,
      onBug: (error) => expect.unreachable(String(error)),
    });
    const query = encodeKvQuery(asChannelPayload(new Uint8Array(0)));
    const start = (id: number) => operations.start({ kind: "query", id, timeoutMs: 0, query });
    start(1);
    waiting.pop()!();
    await clock.turn();
    const responseBytes = sink.unreadBytes;
    sink.unreadBytes = 0;
    for (const id of [2, 3, 4]) start(id);
    expect(waiting).toHaveLength(3);
    for (const respond of waiting) respond();
    await clock.turn();
    expect(sink.unreadBytes).toBe(responseBytes);
  });
});
