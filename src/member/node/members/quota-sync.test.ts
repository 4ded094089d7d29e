import { describe, expect, it } from "vitest";
import { LOG_ORIGIN, type LogIndex, nodeId } from "../../../base/ids.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { DiskReserve } from "../../../store/kv/room/disk-reserve.ts";
import { MemoryQuota } from "../../../store/kv/room/memory-quota.ts";
import type { MemorySize } from "../../../store/kv/room/store-memory.ts";
import { received } from "../../server/peers/testing/received-headers.ts";
import { identityHeaders, type PeerIdentity, readIdentity } from "./handshake.ts";
import { QuotaSync } from "./quota-sync.ts";

const own = 1_000_000;
const smallPut = Uint8Array.of(0x0a, 3, 0x0a, 1, 0x30);
const sizeOf = (bytes: number): MemorySize => ({ heapBytes: bytes, totalBytes: bytes });

/**
 * Creates node 1 of three with a 1 MB quota and one small key. Peers report the capacities in
 * `announced`.
 */
function memberOfThree(announced: Record<number, MemorySize | undefined>, disk?: DiskReserve) {
  const lines: string[] = [];
  const say = (line: string): void => {
    lines.push(line);
  };
  const logger: Logger = { info: say, warn: say, error: say };
  const room = new MemoryQuota(sizeOf(own), disk);
  const store = new KvStateMachine({ room });
  store.apply(1 as LogIndex, smallPut);
  const members = [1, 2, 3].map((id) => {
    return { id: nodeId(id), address: `n:${id}`, status: "active" as const };
  });
  let nowMs = 0;
  const keeper = new QuotaSync({
    self: nodeId(1),
    store,
    configuration: () => ({ logId: LOG_ORIGIN, members, outgoingVoters: undefined }),
    announced: (id) => announced[id],
    clock: { nowMs: () => nowMs } as ConstructorParameters<typeof QuotaSync>[0]["clock"],
    logger,
  });
  const tick = (): MemorySize => {
    nowMs += 1_000;
    keeper.tick();
    return room.reading.max;
  };
  return { lines, members, store, tick };
}

describe("QuotaSync", () => {
  it("uses the smallest capacity that any member announces, or its own if peers announce none", () => {
    const announced: Record<number, MemorySize | undefined> = {};
    const { members, tick } = memberOfThree(announced);
    expect(tick()).toEqual(sizeOf(own));
    announced[2] = { heapBytes: 300, totalBytes: 5_000 };
    announced[3] = { heapBytes: 400, totalBytes: 900 };
    expect(tick()).toEqual({ heapBytes: 300, totalBytes: 900 });
    members.splice(1, 1);
    expect(tick()).toEqual({ heapBytes: 400, totalBytes: 900 });
  });

  it("logs once when the store fills up and once when it recovers", () => {
    const announced: Record<number, MemorySize | undefined> = {};
    const { lines, tick } = memberOfThree(announced);
    for (const bytes of [own, 1, 1, own, own]) {
      announced[2] = sizeOf(bytes);
      tick();
    }
    expect(lines).toEqual([
      expect.stringMatching(
        /^the store is full and rejects writes that would grow it: .* a member has room/,
      ),
      "the store has free capacity again",
    ]);
  });

  it("measures the disk only after writes, and while it is full", () => {
    let [freeBytes, measurements] = [2 ** 30, 0];
    const disk = new DiskReserve(() => {
      measurements += 1;
      return { freeBytes, sizeBytes: 2 ** 40 };
    });
    const { lines, store, tick } = memberOfThree({}, disk);
    for (let ticks = 0; ticks < 5; ticks++) tick();
    // One at the start, and one after the applied put.
    expect(measurements).toBe(2);
    freeBytes = 0;
    expect(() => store.validate(smallPut)).toThrow("the disk has 0 MiB free");
    tick();
    freeBytes = 2 ** 30;
    tick();
    expect(lines).toEqual([
      expect.stringMatching(/^the store is full .* free disk space/),
      "the store has free capacity again",
    ]);
  });
});

describe("the memory capacity that members announce", () => {
  const peer: PeerIdentity = {
    ...{ clusterId: "c".repeat(32), nodeId: nodeId(2), instanceId: "2".repeat(32) },
    featureLevel: 12,
  };

  it("round-trips in the identity headers and is optional", () => {
    const told = { ...peer, room: { heapBytes: 5, totalBytes: 7 } };
    expect(readIdentity(received(identityHeaders(told)))).toEqual({
      kind: "identity",
      identity: told,
    });
    expect(readIdentity(received(identityHeaders(peer)))).toEqual({
      kind: "identity",
      identity: peer,
    });
  });

  it.each(["", "5", "0-7", "5-7-9", "-5-7", "5e3-7", "99999999999999999-1"])(
    "is ignored if it has the invalid value %j, and the member is still accepted",
    (text) => {
      const headers = { ...identityHeaders(peer), "x-d-engine-store-room": text };
      expect(readIdentity(received(headers))).toEqual({ kind: "identity", identity: peer });
    },
  );
});
