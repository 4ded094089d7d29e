// @group processes
import { describe, expect, it } from "vitest";
import { EmbeddedEngine, EngineError, type LogIndex, type StateMachine } from "../../src/index.ts";
import { MemoryStorage } from "../../src/store/storage/memory/memory-storage.ts";
import { nodeClock } from "../../src/store/storage/node/node-clock.ts";
import { nodeFileStorage } from "../../src/store/storage/node/open-file-storage.ts";
import { temporaryDirectory } from "./engine-in.ts";

class Counter implements StateMachine<number> {
  lastApplied = 0 as LogIndex;
  total = 0;

  validate(command: Uint8Array): void {
    if (command.length !== 1) throw new EngineError("INVALID_REQUEST", "one byte is wanted");
  }

  apply(index: LogIndex, command: Uint8Array): number {
    this.lastApplied = index;
    this.total += command[0] ?? 0;
    return this.total;
  }

  skip(index: LogIndex): void {
    this.lastApplied = index;
  }
}

describe("EmbeddedEngine.startCustom", () => {
  it("replicates and replays the commands of a custom state machine", async () => {
    const directory = temporaryDirectory();
    const start = (stateMachine: Counter) =>
      EmbeddedEngine.startCustom({
        storage: nodeFileStorage(directory, { segmentBytes: 65_536 }),
        stateMachine,
        config: { requestTimeoutMs: 10_000 },
      });
    const first = new Counter();
    {
      await using engine = await start(first);
      await engine.waitReady();
      expect(await engine.propose(Uint8Array.of(2))).toBe(2);
      expect(await engine.propose(Uint8Array.of(3))).toBe(5);
      expect(await engine.read(() => first.total)).toBe(5);
      await expect(engine.propose(Uint8Array.of(1, 2))).rejects.toMatchObject({
        code: "INVALID_REQUEST",
      });
    }
    const second = new Counter();
    await using engine = await start(second);
    await engine.waitReady();
    expect(await engine.read(() => second.total, { consistency: "linearizable" })).toBe(5);
  });
});

describe("the start of a single node on a slow disk", () => {
  const config = { electionTimeoutMs: 100, heartbeatIntervalMs: 20 };

  it("resolves only when the node accepts writes", async () => {
    let writeMs = 4 * config.electionTimeoutMs;
    const defer = (persist: () => void) => void nodeClock.setTimer(writeMs, persist);
    const storage = new MemoryStorage({ ...nodeClock, defer });
    await using engine = await EmbeddedEngine.startCustom({
      storage,
      stateMachine: new Counter(),
      config,
    });
    writeMs = 0;
    expect(engine.isLeader).toBe(true);
    expect(await engine.propose(Uint8Array.of(2))).toBe(2);
  });

  it("stops waiting for the disk when its signal aborts", { timeout: 15_000 }, async () => {
    const starting = new AbortController();
    const held: (() => void)[] = [];
    let defer = (persist: () => void) => {
      held.push(persist);
      starting.abort();
    };
    await using engine = await EmbeddedEngine.startCustom({
      storage: new MemoryStorage({ ...nodeClock, defer: (persist) => defer(persist) }),
      stateMachine: new Counter(),
      config: { ...config, signal: starting.signal },
    });
    defer = (persist) => nodeClock.defer(persist);
    expect(engine.isLeader).toBe(false);
    for (const persist of held) persist();
  });
});
