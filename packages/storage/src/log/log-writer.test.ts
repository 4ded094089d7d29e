import type { BatchId, LogIndex } from "@d-engine/core";
import { describe, expect, it } from "vitest";
import { commandEntry } from "../testing/log-session.js";
import { SimulatedStorage } from "../testing/simulated-storage.js";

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
  const write = (skipsSeal: boolean): void => {
    const commitIndex = index++ as LogIndex;
    const parts = { hardState: undefined, entries: [commandEntry(index, 1)], commitIndex };
    session.log.write({ ...parts, batch: index as BatchId, skipsSeal });
  };
  const writesWhenIdle = async (): Promise<number> => {
    await session.until(index);
    for (let round = 0; round < 2; round++) await storage.idle();
    return writes;
  };
  return { session, write, writesWhenIdle };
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

  it("seals every log on close", async () => {
    const { session, write, writesWhenIdle } = await arrange();
    write(true);
    await session.opened.close();
    expect(await writesWhenIdle()).toBe(2);
  });
});
