import { crc32 } from "node:zlib";
import { describe, expect, it } from "vitest";
import type { LogIndex } from "../../../base/ids.ts";
import { batchBytes, parseBatchHeader, sealBatch } from "../format/batch-header.ts";
import { BATCH_HEADER_BYTES, SECTOR_BYTES } from "../format/log-format.ts";
import { batchOffsets } from "../testing/batch-offsets.ts";
import { commandEntries, commandEntry, hardStateOf } from "../testing/log-session.ts";
import { SimulatedStorage, settled } from "../testing/simulated-storage.ts";

const first = "/data/log/0000000000000001.log";

/** Creates a log with a segment batch, the first seal and two data batches, the second unsealed. */
async function killedAfterTwoBatches(): Promise<SimulatedStorage> {
  const storage = new SimulatedStorage(1);
  const session = await storage.open();
  await session.persist({ entries: commandEntries(1, 4), hardState: hardStateOf(1, 1) });
  await session.persist({ entries: commandEntries(4, 7), hardState: hardStateOf(2, 1) });
  await settled();
  storage.disk.kill();
  return storage;
}

/** Creates a log with three data batches that is sealed by a clean close. */
async function closedAfterThreeBatches(): Promise<SimulatedStorage> {
  const storage = new SimulatedStorage(2);
  const session = await storage.open();
  await session.persist({ entries: commandEntries(1, 4), hardState: hardStateOf(1, 1) });
  await session.persist({ entries: commandEntries(4, 7) });
  await session.persist({ entries: commandEntries(7, 10), hardState: hardStateOf(2, 1) });
  await session.opened.close();
  storage.disk.kill();
  return storage;
}

describe("recovery of a torn tail", () => {
  it.each([
    { name: "zeros", filler: 0 },
    { name: "old bytes", filler: 0xa5 },
  ])("discards a last batch that is torn at any byte and followed by $name", async ({ filler }) => {
    const storage = await killedAfterTwoBatches();
    const image = storage.disk.contentOf(first);
    const last = batchOffsets(image).at(-1)!;
    for (let torn = 0; torn < SECTOR_BYTES; torn++) {
      const content = image.slice();
      content.fill(filler, last + torn, last + SECTOR_BYTES);
      storage.disk.replace(first, content);
      const { log } = await storage.open();
      const isWhole = content.every((byte, i) => byte === image[i]);
      expect(log.recovered.last.index, `torn at byte ${torn}`).toBe(isWhole ? 6 : 3);
      expect(log.recovered.hardState).toEqual(hardStateOf(isWhole ? 2 : 1, 1));
      expect(await log.read(1 as LogIndex, 4 as LogIndex, 1e6)).toEqual(commandEntries(1, 4));
      storage.disk.kill();
    }
  });

  it("ignores a batch that has the right sequence number but another log's nonce", async () => {
    const storage = await killedAfterTwoBatches();
    const image = storage.disk.contentOf(first).slice();
    const last = batchOffsets(image).at(-1)!;
    const header = parseBatchHeader(image, last)!;
    // Such bytes can come from a user value in a batch that was torn.
    const foreign = new Uint8Array(SECTOR_BYTES);
    const nonce = header.nonce ^ 1n;
    const seal = { kind: "seal", nonce, sequence: header.sequence + 1, commitIndex: 6 as LogIndex };
    sealBatch(foreign, BATCH_HEADER_BYTES, seal as never);
    image.set(foreign, last + batchBytes(header));
    storage.disk.replace(first, image);
    const { recovered } = (await storage.open()).log;
    expect(recovered).toMatchObject({ last: { index: 6 }, commitIndex: 0 });
  });

  it("logs a notice when it discards a batch", async () => {
    const storage = await killedAfterTwoBatches();
    const last = batchOffsets(storage.disk.contentOf(first)).at(-1)!;
    storage.disk.flip(first, last + 100);
    await storage.open();
    expect(storage.notices).toEqual([
      `${first}: cut an incomplete batch at byte ${last}; it was never acknowledged`,
    ]);
  });

  it("overwrites the header of a discarded batch before any other write", async () => {
    const storage = new SimulatedStorage(15);
    const session = await storage.open();
    await session.persist({ entries: commandEntries(1, 3) });
    await storage.idle();
    await session.persist({ entries: commandEntries(3, 5) });
    storage.disk.kill();
    const torn = batchOffsets(storage.disk.contentOf(first)).at(-1)!;
    storage.disk.flip(first, torn + 80);
    await storage.open();
    const header = parseBatchHeader(storage.disk.contentOf(first), torn);
    expect(header).toMatchObject({ kind: "seal" });
  });

  it("never resurrects part of a discarded batch, wherever the next startup crashes", async () => {
    const storage = new SimulatedStorage(3);
    const session = await storage.open();
    await session.persist({ entries: commandEntries(1, 3) });
    // Write a batch of several sectors and damage one. The remaining sectors must never be read.
    await session.persist({ entries: commandEntries(3, 9, 7, "torn ".repeat(60)) });
    storage.disk.kill();
    const last = batchOffsets(storage.disk.contentOf(first)).at(-1)!;
    storage.disk.flip(first, last + 700);
    const torn = storage.disk.contentOf(first);
    for (let round = 0; round < 50; round++) {
      const again = await storage.open();
      expect(again.log.recovered.last.index).toBe(2 + round);
      expect(await again.readAll()).toEqual(commandEntries(1, 3 + round));
      await again.persist({ entries: [commandEntry(3 + round, 1)] });
      storage.disk.powerLoss();
    }
    expect(torn.length).toBe(storage.disk.contentOf(first).length);
  });

  it("makes recovered data durable, even if a failed write left it only in the page cache", async () => {
    const storage = new SimulatedStorage(4);
    const session = await storage.open();
    await session.persist({ entries: commandEntries(1, 3) });
    storage.disk.fail((operation) => operation.kind === "write", "EIO", 1);
    await expect(session.persist({ entries: commandEntries(3, 5) })).rejects.toThrow(/EIO/);
    storage.disk.kill();
    const again = await storage.open();
    expect(again.log.recovered.last.index).toBe(4);
    for (let losses = 0; losses < 5; losses++) {
      storage.disk.powerLoss();
      const later = await storage.open();
      expect(later.log.recovered.last.index).toBe(4);
    }
  });
});

describe("recovery of a damaged log", () => {
  it("detects a bit flip in any byte of a sealed batch and names the file and offset", async () => {
    const storage = await closedAfterThreeBatches();
    const image = storage.disk.contentOf(first);
    const offsets = batchOffsets(image);
    const sealed = offsets.at(-1)!;
    expect(offsets).toEqual([0, 512, 1024, 1536, 2048, 2560]);
    for (let at = 0; at < sealed; at++) {
      storage.disk.flip(first, at, 1 << (at % 8));
      const batch = at - (at % SECTOR_BYTES);
      await expect(storage.open(), `flip at ${at}`).rejects.toMatchObject({
        code: "DATA_CORRUPTION",
        message: expect.stringContaining(`${first} is damaged at byte ${batch}:`),
      });
      storage.disk.replace(first, image);
    }
    const session = await storage.open();
    expect(await session.readAll()).toEqual(commandEntries(1, 10));
  });

  it("loses no data when the last seal is damaged", async () => {
    const storage = await closedAfterThreeBatches();
    const image = storage.disk.contentOf(first);
    const sealed = batchOffsets(image).at(-1)!;
    for (let at = sealed; at < sealed + SECTOR_BYTES; at++) {
      storage.disk.flip(first, at);
      const session = await storage.open();
      expect(session.log.recovered.last.index).toBe(9);
      storage.disk.kill();
      storage.disk.replace(first, image);
    }
  });

  it("rejects a valid batch that a misdirected write put in the wrong position", async () => {
    const storage = await closedAfterThreeBatches();
    const image = storage.disk.contentOf(first);
    const data = batchOffsets(image).slice(-4, -1);
    const content = image.slice();
    content.copyWithin(data[2]!, data[0]!, data[1]!);
    storage.disk.replace(first, content);
    await expect(storage.open()).rejects.toMatchObject({
      code: "DATA_CORRUPTION",
      message: expect.stringContaining(`${first} is damaged at byte ${data[2]}:`),
    });
  });

  it("seals an idle log so that its last batch cannot be lost silently", async () => {
    const storage = new SimulatedStorage(5);
    const session = await storage.open();
    await session.persist({ entries: commandEntries(1, 4) });
    const last = batchOffsets(storage.disk.contentOf(first)).at(-1)!;
    storage.clock.advance(19);
    await settled();
    expect(batchOffsets(storage.disk.contentOf(first)).at(-1)).toBe(last);
    storage.clock.advance(1);
    await settled();
    expect(batchOffsets(storage.disk.contentOf(first)).at(-1)).toBe(last + SECTOR_BYTES);
    storage.disk.kill();
    storage.disk.flip(first, last + 90);
    await expect(storage.open()).rejects.toMatchObject({ code: "DATA_CORRUPTION" });
  });

  it("seals an idle log only once until the next write", async () => {
    const storage = new SimulatedStorage(6);
    const session = await storage.open();
    await session.persist({ entries: commandEntries(1, 4) });
    for (let i = 0; i < 5; i++) await storage.idle();
    const sealed = batchOffsets(storage.disk.contentOf(first)).length;
    await session.persist({ entries: commandEntries(4, 5) });
    for (let i = 0; i < 5; i++) await storage.idle();
    expect(batchOffsets(storage.disk.contentOf(first))).toHaveLength(sealed + 2);
  });
});

describe("recovery of a newer format", () => {
  it("rejects a batch from a newer version without modifying it", async () => {
    const storage = await closedAfterThreeBatches();
    const content = storage.disk.contentOf(first);
    const sector = content.slice(512, 1024);
    const header = parseBatchHeader(sector, 0)!;
    sealBatch(sector, 64, { ...header, kind: "seal" });
    sector[4] = 2;
    new DataView(sector.buffer).setUint32(60, crc32(sector.subarray(0, 60)), true);
    content.set(sector, 512);
    storage.disk.replace(first, content);
    await expect(storage.open()).rejects.toMatchObject({
      code: "VERSION_MISMATCH",
      message: expect.stringMatching(/format 2.*up to 1.*unharmed/),
    });
    expect(storage.disk.contentOf(first)).toEqual(content);
  });
});
