import { describe, expect, it } from "vitest";
import { nodeId } from "../../../base/ids.ts";
import { SimulatedStorage } from "../testing/simulated-storage.ts";

const path = "/data/.starts";
const two = nodeId(2);
const met = { instanceId: "2".repeat(32), count: 4, nonce: "a".repeat(16) };

async function started(storage: SimulatedStorage) {
  const { opened } = await storage.open();
  if (opened.starts === undefined) throw new Error("this start was not counted");
  return { opened, starts: opened.starts };
}

describe("the incarnation file", () => {
  it("durably records each incarnation, with a new nonce, before the storage opens", async () => {
    const storage = new SimulatedStorage(1);
    const first = await started(storage);
    storage.disk.powerLoss();
    const second = await started(storage);
    expect([first.starts.own.count, second.starts.own.count]).toEqual([1, 2]);
    expect(second.starts.own.nonce).not.toBe(first.starts.own.nonce);
    expect(second.starts.own.nonce).toMatch(/^[0-9a-f]{16}$/);
  });

  it("remembers the latest incarnation of every other member", async () => {
    const storage = new SimulatedStorage(1);
    const { opened, starts } = await started(storage);
    expect(starts.of(two)).toBeUndefined();
    starts.remember(two, { ...met, count: 3, nonce: "b".repeat(16) });
    starts.remember(two, met);
    await opened.close();
    expect((await started(storage)).starts.of(two)).toEqual(met);
  });

  it.each([
    ["files", true],
    ["volume", undefined],
  ] as const)(
    "tells a copy of the %s from the original until the mark is cleared",
    async (level, isCopy) => {
      const storage = new SimulatedStorage(1);
      const first = await started(storage);
      first.starts.remember(two, met);
      await first.opened.close();
      storage.disk.restore(storage.disk.contents(), level);
      await (await started(storage)).opened.close();
      const third = await started(storage);
      expect(third.starts.marks?.isCopy).toBe(isCopy);
      await third.starts.mark?.({ isCopy: undefined, terms: "1.1.7" });
      storage.disk.powerLoss();
      expect((await started(storage)).starts.marks).toEqual({ terms: "1.1.7" });
    },
  );

  it("remembers that a member's directory was copied until it sees a later incarnation", async () => {
    const storage = new SimulatedStorage(1);
    const first = await started(storage);
    for (const start of [met, { ...met, hasFork: true }, met]) first.starts.remember(two, start);
    await first.opened.close();
    const { starts } = await started(storage);
    expect(starts.of(two)?.hasFork).toBe(true);
    starts.remember(two, { ...met, count: 5, nonce: "b".repeat(16) });
    expect(starts.of(two)?.hasFork).toBeUndefined();
  });

  it("reports the previous incarnation and the known members when the disk is full", async () => {
    const storage = new SimulatedStorage(1);
    const first = await started(storage);
    first.starts.remember(two, met);
    await first.opened.close();
    storage.disk.capacityBytes = storage.disk.usedBytes;
    const { starts } = await started(storage);
    expect([starts.own, starts.of(two)]).toEqual([first.starts.own, met]);
  });

  it("is also written where older versions read it once another member is known", async () => {
    const storage = new SimulatedStorage(1);
    const isShared = async () =>
      (await storage.disk.fileSystem.stat("/data/.starts.json")) !== undefined;
    const first = await started(storage);
    expect(await isShared()).toBe(false);
    first.starts.remember(two, met);
    await first.opened.close();
    expect(await isShared()).toBe(true);
    await (await started(storage)).opened.close();
    expect((await started(storage)).starts.own.count).toBe(3);
  });

  it("restarts the incarnation count and logs a notice when it is damaged", async () => {
    const storage = new SimulatedStorage(1);
    await (await started(storage)).opened.close();
    storage.disk.replace(path, new TextEncoder().encode("{}"));
    expect((await started(storage)).starts.own.count).toBe(1);
    expect(storage.notices.join()).toContain(path);
  });
});
