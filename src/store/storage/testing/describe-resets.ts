import { expect, it } from "vitest";
import type { LogId, LogIndex, Term } from "../../../base/ids.ts";
import type { ContractTools } from "./contract-tools.ts";
import { commandEntries, commandEntry, hardStateOf, type LogSession } from "./log-session.ts";

/** Tests how installing a snapshot resets a log. Part of `describeLogStore`. */
export function describeResets({ open, restart, fixture, forget }: ContractTools): void {
  const label = idOf(100, 7);

  /** Creates a snapshot and queues the write that installs it. */
  async function install(session: LogSession, entries = commandEntries(101, 104, 8)) {
    await session.cover(label.index, label.term);
    return session.write({ hardState: hardStateOf(8), reset: label, entries });
  }

  it("continues the log after an installed snapshot's last entry, even across a restart", async () => {
    const session = await open();
    await session.persist({ entries: commandEntries(1, 30, 1) });
    await session.until(await install(session));
    const entries = [...commandEntries(101, 104, 8), ...commandEntries(104, 106, 9)];
    await session.persist({ entries: commandEntries(104, 106, 9) });
    expect(await session.log.read(at(101), at(106), 1e6)).toEqual(entries);
    const again = await restart();
    expect(again.log.recovered).toEqual({
      hardState: hardStateOf(8),
      base: label,
      last: { index: 105, term: 9 },
      commitIndex: 100,
      termRuns: [
        { index: 101, term: 8 },
        { index: 104, term: 9 },
      ],
    });
    expect(await again.readAll()).toEqual(entries);
  });

  it("knows its last term when no entries follow the snapshot", async () => {
    const session = await open();
    await session.persist({ entries: commandEntries(1, 30, 1) });
    await session.until(await install(session, []));
    const { base, last, commitIndex, termRuns } = (await restart()).log.recovered;
    expect({ base, last, commitIndex, termRuns }).toEqual({
      base: label,
      last: label,
      commitIndex: 100,
      termRuns: [],
    });
  });

  it("rejects reads below a log reset, whether the reset is queued or durable", async () => {
    const session = await open();
    await session.persist({ entries: commandEntries(1, 30, 1) });
    await session.cover(label.index, label.term);
    session.write({ entries: commandEntries(30, 40, 1) });
    const batch = session.write({ reset: label, entries: commandEntries(101, 104, 8) });
    for (let round = 0; round < 2; round++) {
      for (const index of [1, 29, 35, 100]) {
        await expect(session.log.read(at(index), at(index + 1), 1e6)).rejects.toMatchObject({
          code: "INVALID_REQUEST",
          message: expect.stringContaining("[101, 104) are retained"),
        });
      }
      expect(await session.log.read(at(101), at(104), 1e6)).toEqual(commandEntries(101, 104, 8));
      await session.until(batch);
    }
  });

  it("applies the resets, appends and overwrites of one group commit in order", async () => {
    const session = await open();
    await session.cover(100, 7);
    await session.cover(200, 9);
    session.write({ entries: commandEntries(1, 20, 1) });
    session.write({ reset: label, entries: commandEntries(101, 110, 8) });
    session.write({ entries: commandEntries(103, 106, 9) });
    session.write({ reset: idOf(200, 9), entries: [commandEntry(201, 9)] });
    const last = session.write({ entries: commandEntries(202, 204, 10) });
    const expected = [commandEntry(201, 9), ...commandEntries(202, 204, 10)];
    expect(await session.log.read(at(201), at(204), 1e6)).toEqual(expected);
    await session.until(last);
    expect(await session.log.read(at(201), at(204), 1e6)).toEqual(expected);
    const again = await restart();
    expect(again.log.recovered.base).toEqual(idOf(200, 9));
    expect(await again.readAll()).toEqual(expected);
  });

  it("does not resurrect old entries beyond the reset position", async () => {
    const session = await open();
    // The log extends past the snapshot in an older term, as a deposed leader would leave it.
    await session.persist({ entries: commandEntries(1, 150, 2) });
    await session.until(await install(session, []));
    const again = await restart();
    expect(again.log.recovered.last).toEqual(label);
    await again.persist({ entries: commandEntries(101, 103, 8) });
    expect((await restart()).log.recovered.last).toEqual({ index: 102, term: 8 });
  });

  it("purges the entries that a log reset discarded", async () => {
    const session = await open();
    for (let index = 1; index <= 300; index += 3) {
      await session.persist({ entries: commandEntries(index, index + 3, 1, "p".repeat(200)) });
    }
    const before = session.log.bytes;
    await session.cover(400, 7);
    await session.persist({ reset: idOf(400, 7), entries: commandEntries(401, 404, 8) });
    expect(session.log.purgePoint(at(399), 0)).toBeUndefined();
    const point = session.log.purgePoint(at(400), 1e9);
    if (point !== undefined) {
      expect(point).toEqual(idOf(400, 7));
      await session.log.purge(point);
    }
    expect(session.log.bytes).toBeLessThan(before);
    expect((await restart()).log.recovered.base).toEqual(idOf(400, 7));
    expect(await (await restart()).readAll()).toEqual(commandEntries(401, 404, 8));
  });

  it("computes a purge point that retains the requested number of bytes", async () => {
    const session = await open();
    for (let index = 1; index <= 300; index += 3) {
      await session.persist({ entries: commandEntries(index, index + 3, 1, "p".repeat(200)) });
    }
    expect(session.log.purgePoint(at(300), 1e9)).toBeUndefined();
    const all = session.log.purgePoint(at(300), 0)!;
    const tail = session.log.purgePoint(at(300), 30_000)!;
    const low = session.log.purgePoint(at(100), 0)!;
    expect(low.index).toBeLessThanOrEqual(100);
    expect(tail.index).toBeLessThan(all.index);
    expect(all.index).toBeLessThanOrEqual(300);
    expect(all.term).toBe(1);
    await session.cover(300, 1);
    await session.log.purge(tail);
    const kept = await session.log.read(at(tail.index + 1), at(301), 1e6);
    expect(kept).toHaveLength(300 - tail.index);
    // Each entry has a 200-byte command, so at least the requested tail was kept.
    expect(kept.length * 250).toBeGreaterThanOrEqual(30_000);
    expect((await restart()).log.recovered.base).toEqual(tail);
  });

  it("recovers to the snapshot after a crash during installation", async () => {
    const session = await open();
    await session.persist({ entries: commandEntries(1, 30, 1) });
    await install(session);
    const { crash } = fixture();
    if (crash === undefined) return;
    crash();
    forget();
    const again = await open();
    const { base, last, hardState } = again.log.recovered;
    // The snapshot is complete, so it supersedes whatever the log holds.
    expect(base).toEqual(label);
    expect([100, 101, 102, 103]).toContain(last.index);
    expect(hardState!.term).toBeGreaterThanOrEqual(label.term);
    expect(await again.readAll()).toEqual(commandEntries(101, last.index + 1, 8));
  });
}

function idOf(index: number, term: number): LogId {
  return { index: index as LogIndex, term: term as Term };
}

function at(index: number): LogIndex {
  return index as LogIndex;
}
