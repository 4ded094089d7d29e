import { beforeEach, describe, expect, it } from "vitest";
import { nodeId } from "../../../base/ids.ts";
import type { ServedCall } from "../../node/streams/served-call.ts";
import { InboundStreams } from "./inbound-streams.ts";

const two = nodeId(2);
const answer = new Uint8Array(60);
let streams: InboundStreams;
/** The events recorded for each stream, prefixed with the stream's name. */
let events: string[];
beforeEach(() => {
  streams = new InboundStreams(100);
  events = [];
});

/** Opens a stream from node 2 whose sends complete immediately, unless `hangs` is set. */
function open(name: string, { hangs = false } = {}): ServedCall {
  const call: Pick<ServedCall, "send" | "end" | "drop"> = {
    send: (_, taken) => {
      events.push(`${name} sent`);
      if (!hangs) taken?.();
    },
    end: () => void events.push(`${name} ended`),
    drop: () => void events.push(`${name} dropped`),
  };
  const stream = call as ServedCall;
  streams.add(two, stream);
  return stream;
}

describe("InboundStreams", () => {
  it("responds on a peer's newest stream, even if an older one ends later", () => {
    const old = open("old");
    open("new");
    streams.remove(two, old);
    expect(streams.send(two, answer)).toBe(true);
    expect(events).toEqual(["old ended", "new sent"]);
  });

  it("drops a stream only if its peer stops reading", () => {
    open("quick");
    for (let at = 0; at < 10; at += 1) expect(streams.send(two, answer)).toBe(true);
    open("slow", { hangs: true });
    expect([streams.send(two, answer), streams.send(two, answer)]).toEqual([true, false]);
    expect(events.slice(-2)).toEqual(["slow sent", "slow dropped"]);
    expect(streams.count).toBe(0);
  });
});
