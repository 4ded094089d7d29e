import { describe, expect, it } from "vitest";
import type { BatchId, LogIndex } from "../../../base/ids.ts";
import { commandEntries, commandEntry } from "../testing/log-session.ts";
import { SimulatedStorage, settled } from "../testing/simulated-storage.ts";

/** Opens a log and returns functions that count its writes to the first segment. */
async function arrange() {
  const storage = new SimulatedStorage(1);
  const session = await storage.open();
  await storage.idle();
  let writes = 0;
  let index = 0;
  const counts = ({ kind, path }: { kind: string; path: string }): boolean => {
    if (kind === "write" && path.endsWith("01.log")) writes++;
    return false;
  };
  storage.disk.fail(counts, "EIO");
  const write = (skipsSeal: boolean, isAlone = false): void => {
    const commitIndex = index++ as LogIndex;
    const parts = { hardState: undefined, entries: [commandEntry(index, 1)], commitIndex };
    session.log.write({ ...parts, batch: index as BatchId, skipsSeal, isAlone });
  };
  const writesWhenIdle = async (): Promise<number> => {
    await session.until(index);
    for (let round = 0; round < 2; round++) await storage.idle();
    return writes;
  };
  return { storage, session, write, writesWhenIdle, writes: () => writes };
}

describe("LogWriter", () => {
  it.each([
    { name: "seals a write", skips: [false], writes: 2 },
    { name: "does not seal a write that skips the seal", skips: [true], writes: 1 },
    { name: "lets such a write seal the one before it", skips: [false, true], writes: 2 },
    { name: "seals a batch if any of its writes needs it", skips: [true, false, true], writes: 3 },
  ])("$name", async ({ skips, writes }) => {
    const { write, writesWhenIdle } = await arrange();
    for (const skipsSeal of skips) write(skipsSeal);
    expect(await writesWhenIdle()).toBe(writes);
  });

  it.each([
    { name: "20 ms with peers", alone: [false], afterMs: 20 },
    { name: "a second without peers", alone: [true], afterMs: 1_000 },
    { name: "20 ms once a lone node has a peer", alone: [true, false], afterMs: 20 },
    { name: "a second once the peers are gone", alone: [false, true], afterMs: 1_000 },
  ])("seals after $name", async ({ alone, afterMs }) => {
    const { storage, write, writes } = await arrange();
    for (const isAlone of alone) {
      write(false, isAlone);
      await settled();
    }
    storage.clock.advance(afterMs - 1);
    await settled();
    expect(writes()).toBe(alone.length);
    storage.clock.advance(1);
    await settled();
    expect(writes()).toBe(alone.length + 1);
  });

  it("seals every log on close", async () => {
    const { session, write, writesWhenIdle } = await arrange();
    write(true);
    await session.opened.close();
    expect(await writesWhenIdle()).toBe(2);
  });
});

describe("a commit index that arrives after the seal", () => {
  async function commitAfterCrash(storage: SimulatedStorage): Promise<number> {
    for (let round = 0; round < 4; round++) await storage.idle();
    storage.disk.powerLoss();
    return (await storage.open()).log.recovered.commitIndex;
  }

  it("is written once, and then the log stays idle", async () => {
    const { storage, session, write, writesWhenIdle } = await arrange();
    write(false);
    expect(await writesWhenIdle()).toBe(2);
    session.log.committed?.(1 as LogIndex);
    expect(await writesWhenIdle()).toBe(3);
    expect(await writesWhenIdle()).toBe(3);
    expect(await commitAfterCrash(storage)).toBe(1);
  });

  it("is written on close", async () => {
    const { storage, session, write, writesWhenIdle } = await arrange();
    write(false);
    await writesWhenIdle();
    session.log.committed?.(1 as LogIndex);
    await session.opened.close();
    expect(await commitAfterCrash(storage)).toBe(1);
  });

  it("costs no write of its own between the writes of a slow writer", async () => {
    const { storage, session, write, writesWhenIdle } = await arrange();
    for (let index = 1; index <= 6; index++) {
      write(false);
      for (let step = 0; step < 4; step++) {
        await settled();
        if (step === 2) session.log.committed?.(index as LogIndex);
        storage.clock.advance(100);
      }
      await settled();
    }
    expect(await writesWhenIdle()).toBe(6 * 2 + 1);
  });

  it("is not written for a write that skips the seal", async () => {
    const { session, write, writesWhenIdle } = await arrange();
    write(true);
    await writesWhenIdle();
    session.log.committed?.(1 as LogIndex);
    expect(await writesWhenIdle()).toBe(1);
  });

  it("is written wherever in its segment the log ends", async () => {
    for (let count = 1; count <= 9; count++) {
      const storage = new SimulatedStorage(count, { segmentBytes: 4096 });
      const session = await storage.open();
      for (const entry of commandEntries(1, count + 1)) await session.persist({ entries: [entry] });
      await storage.idle();
      session.log.committed?.(count as LogIndex);
      expect(await commitAfterCrash(storage)).toBe(count);
    }
  });

  it("is kept if it arrives while later writes wait for a batch", async () => {
    const { storage, session } = await arrange();
    const batch = session.write({ entries: commandEntries(1, 7, 1, "x".repeat(1_900)) });
    session.log.committed?.(2 as LogIndex);
    await session.until(batch);
    expect(await commitAfterCrash(storage)).toBe(2);
  });
});
