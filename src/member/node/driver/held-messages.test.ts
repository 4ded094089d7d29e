import { describe, expect, it } from "vitest";
import type { BatchId, NodeId, Term } from "../../../base/ids.ts";
import type { Envelope } from "../../../raft/message.ts";
import { HeldMessages } from "./held-messages.ts";

function envelope(to: number): Envelope {
  return { to: to as NodeId, message: { kind: "timeoutNow", term: 1 as Term } };
}

describe("HeldMessages", () => {
  it("releases only the messages whose batch is durable, in order", () => {
    const held = new HeldMessages(10);
    const sent: number[] = [];
    const release = (batch: number) => held.release(batch as BatchId, ({ to }) => sent.push(to));
    held.hold(3 as BatchId, [envelope(1), envelope(2)]);
    held.hold(5 as BatchId, [envelope(3)]);
    release(2);
    expect(sent).toEqual([]);
    release(4);
    expect(sent).toEqual([1, 2]);
    release(5);
    expect(sent).toEqual([1, 2, 3]);
    expect(held.count).toBe(0);
  });

  it("drops and counts messages beyond its capacity", () => {
    const held = new HeldMessages(2);
    held.hold(1 as BatchId, [envelope(1)]);
    held.hold(2 as BatchId, [envelope(2), envelope(3)]);
    held.hold(3 as BatchId, [envelope(4)]);
    const sent: number[] = [];
    held.release(3 as BatchId, ({ to }) => sent.push(to));
    expect(sent).toEqual([1, 4]);
    expect(held.dropped).toBe(2);
  });
});
