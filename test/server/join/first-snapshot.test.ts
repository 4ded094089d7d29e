// @group processes
import { expect, it } from "vitest";
import { EngineError } from "../../../src/base/errors.ts";
import { LOG_ORIGIN, type LogIndex, nodeId } from "../../../src/base/ids.ts";
import type { Clock } from "../../../src/base/ports/clock.ts";
import { beginsEmpty, pullFirstSnapshot } from "../../../src/member/server/join/first-snapshot.ts";
import {
  MemorySnapshot,
  sampleFile,
} from "../../../src/member/server/peers/testing/memory-snapshots.ts";
import { dialer } from "../../../src/member/server/wire/dial.ts";
import type { NodeIdentity, OpenedStorage } from "../../../src/raft/ports/storage-engine.ts";
import { MemoryStorage } from "../../../src/store/storage/memory/memory-storage.ts";
import { nodeClock } from "../../../src/store/storage/node/node-clock.ts";
import { End, open } from "../peers/transport-end.ts";

const identity = (joinedAt: number): NodeIdentity => ({
  nodeId: nodeId(7),
  clusterId: "c".repeat(32),
  instanceId: "7".repeat(32),
  bootstrap: { logId: LOG_ORIGIN, members: [], outgoingVoters: undefined },
  joinedAt: joinedAt as LogIndex,
});

const opened = (joinedAt = 3): Promise<OpenedStorage> =>
  new MemoryStorage(nodeClock).open({ createIdentity: () => identity(joinedAt) });

/** A clock whose timers fire immediately. */
const instantClock: Clock = {
  ...nodeClock,
  nowMs: () => 0,
  setTimer: (_delayMs, run) => {
    const handle = setImmediate(run);
    return { cancel: () => clearImmediate(handle) };
  },
};

function pull(storage: OpenedStorage, endpoint: string, warned: string[] = [], more = {}) {
  const say = () => undefined;
  const logger = { debug: say, info: say, warn: (line: string) => warned.push(line), error: say };
  const node = { storage, logger, clock: instantClock, dial: dialer() };
  return pullFirstSnapshot({ ...node, ...more, endpoints: [endpoint] });
}

async function leader(): Promise<string> {
  const end = new End(1);
  open.push(end);
  await end.listen({
    leadingTerm: () => 3 as never,
    leaderHint: () => undefined,
    openSnapshot: async () => new MemorySnapshot(sampleFile(1000)),
  });
  return end.address;
}

it("pulls a snapshot only for a node that has joined the cluster and has no state yet", async () => {
  expect(beginsEmpty(await opened())).toBe(true);
  expect(beginsEmpty(await opened(0))).toBe(false);
  const storage = await opened();
  expect(await pull(storage, await leader())).toBe(true);
  expect(beginsEmpty(storage)).toBe(false);
});

it("warns and starts without a snapshot when no member can send one", async () => {
  const warned: string[] = [];
  expect(await pull(await opened(), "127.0.0.1:1", warned)).toBe(false);
  expect(warned.at(-1)).toMatch(/^starting without a snapshot; the leader will send one later: /);
});

it("pulls no snapshot that would use the disk's reserve", async () => {
  const [storage, warned] = [await opened(), [] as string[]];
  const state = {
    disk: { freeBytes: () => 10_100, reserveBytes: 10_000 },
    counts: { fileBytes: 0 },
  };
  expect(await pull(storage, await leader(), warned, { state })).toBe(false);
  expect(warned.at(-1)).toContain("besides the disk's reserve");
  expect(beginsEmpty(storage)).toBe(true);
});

it("fails startup after a disk error", async () => {
  const storage = await opened();
  storage.snapshots!.receive = async () => {
    throw new EngineError("STORAGE_IO_ERROR", "EIO");
  };
  await expect(pull(storage, await leader())).rejects.toMatchObject({ code: "STORAGE_IO_ERROR" });
});
