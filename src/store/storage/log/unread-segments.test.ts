import { describe, expect, it } from "vitest";
import type { LogIndex, Term } from "../../../base/ids.ts";
import { parseBatchHeader, sealBatch } from "../format/batch-header.ts";
import { BATCH_HEADER_BYTES } from "../format/log-format.ts";
import { getSegmentRecord, putSegmentRecord } from "../format/records.ts";
import { commandEntries, entryText, hardStateOf } from "../testing/log-session.ts";
import { SimulatedStorage, settled } from "../testing/simulated-storage.ts";

const second = "/data/log/0000000000000002.log";

/** Creates a log of several segments, with the given terms and a snapshot up to `covered`. */
async function coveredLog(
  covered: number,
  terms = (_index: number) => 1,
): Promise<SimulatedStorage> {
  const storage = new SimulatedStorage(1, { segmentBytes: 8192, batchBytesMax: 2048 });
  const session = await storage.open();
  for (let index = 1; index <= 100; index += 2) {
    const term = terms(index);
    const entries = commandEntries(index, index + 2, term, "u".repeat(300));
    await session.persist({ entries, hardState: hardStateOf(term, 1) });
    await settled();
  }
  if (covered > 0) await session.cover(covered, terms(covered));
  await session.opened.close();
  storage.disk.kill();
  return storage;
}

describe("segments kept only for followers", () => {
  it("are skipped at startup and read on demand", async () => {
    const storage = await coveredLog(80);
    const expected = commandEntries(1, 101, 1, "u".repeat(300)).map(entryText);
    const image = storage.disk.contentOf(second);
    storage.disk.flip(second, 1024);
    const session = await storage.open();
    const { base, last, hardState, termRuns } = session.log.recovered;
    expect([base.index, last.index, hardState]).toEqual([0, 100, hardStateOf(1, 1)]);
    expect(termRuns).toEqual([{ index: 1, term: 1 }]);
    storage.disk.replace(second, image);
    expect((await session.readAll()).map(entryText)).toEqual(expected);
  });

  it("are purged up to and including a damaged one", async () => {
    const storage = await coveredLog(80);
    storage.disk.flip(second, 1024);
    const session = await storage.open();
    const { log } = session;
    const all = 2 ** 40;
    expect(log.purgePoint(80 as LogIndex, all)).toBeUndefined();
    const wanted = 20 as LogIndex;
    await expect(log.read(wanted, (wanted + 1) as LogIndex, 1)).rejects.toMatchObject({
      code: "DATA_CORRUPTION",
      message: expect.stringContaining(second),
    });
    const base = log.purgePoint(80 as LogIndex, all);
    expect(base?.index).toBeGreaterThanOrEqual(wanted);
    await log.purge(base!);
    const rest = await session.readAll(base!.index + 1);
    expect(rest.at(-1)?.index).toBe(100);
  });

  it("are read at startup if the term decreases across one of them", async () => {
    const storage = await coveredLog(80, () => 2);
    const third = "/data/log/0000000000000003.log";
    const bytes = storage.disk.contentOf(third);
    const header = parseBatchHeader(bytes, 0)!;
    const record = getSegmentRecord(bytes, BATCH_HEADER_BYTES);
    const position = { ...record.position, term: 1 as Term };
    putSegmentRecord(bytes, BATCH_HEADER_BYTES, { ...record, position });
    sealBatch(bytes, BATCH_HEADER_BYTES + header.payloadBytes, header);
    storage.disk.replace(third, bytes);
    await expect(storage.open()).rejects.toMatchObject({ code: "DATA_CORRUPTION", path: third });
  });

  it("are read at startup if no snapshot covers them or they span several terms", async () => {
    const bare = await coveredLog(0);
    bare.disk.flip(second, 1024);
    await expect(bare.open()).rejects.toMatchObject({ code: "DATA_CORRUPTION" });
    const elections = (index: number) => Math.ceil(index / 7);
    const mixed = await coveredLog(80, elections);
    const { termRuns } = (await mixed.open()).log.recovered;
    expect(termRuns).toHaveLength(elections(99));
  });
});
