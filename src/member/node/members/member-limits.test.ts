import { describe, expect, it } from "vitest";
import { type NodeId, nodeId } from "../../../base/ids.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import { type AnnouncedLimits, limitHeaders, readLimits } from "./announced-limits.ts";
import { MemberLimits } from "./member-limits.ts";

const MiB = 2 ** 20;
const own = {
  requestBytesMax: 4 * MiB,
  segmentBytes: 64 * MiB,
  valueBytesMax: MiB,
  keysMax: 2 ** 48,
};

/** Creates node 1's view of its peers. A peer with `undefined` has announced nothing. */
function viewOf(peers: Record<number, AnnouncedLimits | undefined>) {
  const lines: string[] = [];
  const say = (line: string): void => void lines.push(line);
  const logger: Logger = { info: say, warn: say, error: say };
  const announced = (id: NodeId) => peers[id];
  const limits = new MemberLimits({ self: nodeId(1), own, announced, logger });
  const review = (...ids: number[]): void => limits.review(ids.map((id) => ({ id: nodeId(id) })));
  review(1, ...Object.keys(peers).map(Number));
  return { limits, lines, review };
}

describe("MemberLimits", () => {
  it("takes each limit from the member with the smallest value", () => {
    const { limits } = viewOf({
      2: { ...own, segmentBytes: MiB, valueBytesMax: 2 * MiB },
      3: { ...own, valueBytesMax: 0 },
    });
    expect(limits.lower).toEqual({
      segmentBytes: { value: MiB, setBy: 2 },
      valueBytesMax: { value: 0, setBy: 3 },
    });
    expect(limits.command).toEqual({ bytesMax: MiB - 4096, setBy: 2 });
  });

  it("keeps its own limits beside equal members, and older ones that announce none", () => {
    const { limits, lines } = viewOf({ 2: own, 3: undefined });
    expect(limits.lower).toEqual({});
    expect(limits.command).toEqual({ bytesMax: 4 * MiB - 65_536, setBy: undefined });
    expect(lines).toEqual([]);
  });

  it("logs a difference once, and lifts the limit when its member is removed", () => {
    const { limits, lines, review } = viewOf({ 2: { ...own, valueBytesMax: 10 }, 3: own });
    review(1, 2, 3);
    expect(limits.differences).toEqual(lines);
    review(1, 3);
    expect(limits.lower).toEqual({});
    expect(lines).toEqual([
      "value_bytes_max differs between members (10 on node 2; 1048576 on nodes 1, 3); the " +
        "smallest value limits writes until all members have the same",
      "all members have the same limits again",
    ]);
  });
});

describe("the limits in a handshake", () => {
  const read = (text: string) => readLimits({ get: () => [text] }).limits;

  it("are read as they were sent, without other settings", () => {
    const settings = { ...own, sealAfterMs: 20 };
    expect(read(Object.values(limitHeaders(settings))[0]!)).toEqual(own);
  });

  it("include keys_max unless it is the default", () => {
    const sent = (keysMax: number) => Object.values(limitHeaders({ ...own, keysMax }))[0]!;
    expect(sent(2 ** 48)).not.toContain("keys_max");
    expect(read(sent(2 ** 48 - 1))?.keysMax).toBe(2 ** 48 - 1);
  });

  it("skip unknown names and malformed values", () => {
    const text =
      "future_max=1,keys_max=-1,leases_max=,__proto__=1,key_bytes_max=7,segment_bytes=1e3";
    expect(read(text)).toEqual({ keyBytesMax: 7 });
  });
});
