import { describe, expect, it } from "vitest";
import { named } from "../format/backup-name.ts";
import { BackedUpStore } from "../testing/backed-up-store.ts";

const hour = 3_600_000;

/** Returns a store at `revision` that takes only full backups. */
function newWorld(revision = 1): BackedUpStore {
  const world = new BackedUpStore({ backupLagMs: 0 });
  if (revision > 0) world.put();
  return world;
}

/** Returns a world with backups of the revisions 1 and 2, the last of which was just taken. */
async function withTwoBackups(): Promise<BackedUpStore> {
  const world = newWorld();
  await world.after(0);
  await world.after(hour, 1);
  return world;
}

describe("full backups", () => {
  it("backs up once per interval, and deletes only after it has read the new backup", async () => {
    const world = await withTwoBackups();
    expect(await world.after(hour - 1, 1)).toBe("");
    expect(await world.after(1)).toBe("list write read remove");
    expect(world.target.revisions).toEqual([2, 3]);
  });

  it("only lists while the store is unchanged, but saves a change of users", async () => {
    const world = await withTwoBackups();
    expect([await world.after(hour), await world.after(9 * hour)]).toEqual(["list", "list"]);
    expect(world.scheduler.report()).toEqual({ currentAtMs: world.target.nowMs, isOverdue: false });
    world.addRole("reader");
    expect(await world.after(hour)).toContain("write");
  });

  it("waits for the first write to a new store", async () => {
    const world = newWorld(0);
    expect([await world.after(0), await world.after(5 * hour)]).toEqual(["list", ""]);
    expect(await world.after(1, 1)).toBe("list record write read");
  });

  it("continues the schedule after a restart, and makes up a missed backup at once", async () => {
    const world = await withTwoBackups();
    world.start();
    expect([await world.after(hour / 2, 1), await world.after(1)]).toEqual(["list", ""]);
    expect(await world.after(hour / 2)).toContain("write");
    world.start();
    expect(await world.after(5 * hour, 1)).toContain("write");
    expect(world.lines.join()).not.toContain("overdue");
  });

  it("checks a predecessor's backup before it relies on it, and replaces a damaged one", async () => {
    const world = await withTwoBackups();
    world.start();
    expect(await world.after(hour)).toBe("list read");
    for (const bytes of world.target.files.values()) bytes[0]! ^= 1;
    world.start();
    expect(await world.after(hour)).toBe("list read write read remove");
  });

  it("deletes a new backup that is damaged, and keeps all older ones", async () => {
    const world = await withTwoBackups();
    world.target.fault = "damage";
    await world.after(hour, 1);
    expect(world.target.revisions).toEqual([1, 2]);
    expect(world.scheduler.report().failure).toContain("does not end with a checksum");
    world.target.fault = undefined;
    await world.after(5_000);
    expect(world.target.revisions).toEqual([2, 3]);
  });

  it("keeps to its schedule, and deletes nothing, while backups cannot be read", async () => {
    const world = await withTwoBackups();
    world.target.fault = "read";
    expect(await world.after(hour, 1)).toBe("list write read list");
    expect(await world.after(5_000, 1)).toBe("list read list");
    expect(await world.after(hour)).toBe("list write read list");
    expect(world.scheduler.report().failure).toContain("cannot be verified");
    world.target.fault = undefined;
    expect(await world.after(20_000)).toBe("list read remove remove");
    expect(world.scheduler.report().failure).toBeUndefined();
  });

  it("keeps backing up if it may not delete", async () => {
    const world = await withTwoBackups();
    world.target.fault = "remove";
    await world.after(hour, 1);
    expect(world.scheduler.counters).toMatchObject({ saved: 3, failed: 0, cleanupsFailed: 1 });
  });

  it("deletes its fellow members' backups, and no others", async () => {
    const world = newWorld();
    world.start();
    const facts = {
      ...world,
      line: world.clusterId,
      atMs: 0,
      revision: 1,
      authRevision: 0,
      isEncrypted: false,
    };
    const backupName = (given: typeof facts) => named(given, { kind: "backup" }).name;
    const others = [
      backupName({ ...facts, line: "other" }),
      backupName({ ...facts, author: "cccccccc" }),
      backupName({ ...facts, line: `${world.clusterId}_12345678`, revision: 99 }),
      `${backupName(facts)}.keep`,
    ];
    for (const name of [backupName({ ...facts, author: "bbbbbbbb" }), ...others]) {
      world.target.files.set(name, Buffer.of());
    }
    for (let count = 0; count < 3; count++) await world.after(hour, 1);
    expect([...world.target.files.keys()].slice(0, -3)).toEqual(others);
  });

  it.each([
    { settings: { backupsKept: 1, backupDaysKept: 3 }, kept: [5, 7, 8] },
    { settings: { backupsKept: 3, backupDaysKept: 1 }, kept: [6, 7, 8] },
    { settings: { backupsKept: 0 }, kept: [2, 3, 4, 5, 6, 7, 8] },
  ])("keeps the revisions $kept with $settings", async ({ settings, kept }) => {
    const world = newWorld();
    world.start(settings);
    for (let count = 0; count < 7; count++) await world.after(count && 12 * hour, 1);
    expect(world.target.revisions).toEqual(kept);
  });

  it("backs off after failures, reports an overdue backup once, and recovers", async () => {
    const world = await withTwoBackups();
    world.target.fault = "list";
    const calls = [await world.after(hour, 1), await world.after(4_999), await world.after(1)];
    expect([...calls, await world.after(9_999)]).toEqual(["list", "", "list", ""]);
    expect(world.scheduler.report()).toMatchObject({ failure: "no list", isOverdue: false });
    await world.after(hour);
    await world.after(hour);
    expect(world.scheduler.report().isOverdue).toBe(true);
    expect(world.lines.filter((line) => line.startsWith("backup overdue"))).toHaveLength(1);
    world.target.fault = undefined;
    await world.after(300_000);
    expect(world.scheduler.report()).toEqual({ currentAtMs: world.target.nowMs, isOverdue: false });
  });

  it("reports a backup that hangs as overdue, and aborts it when leadership ends", async () => {
    const world = await withTwoBackups();
    world.target.fault = "hang";
    await world.after(hour, 1);
    expect(await world.after(hour)).toBe("list");
    expect(world.scheduler.report().isOverdue).toBe(true);
    world.leads = false;
    expect([await world.after(1), await world.after(hour)]).toEqual(["", ""]);
    expect(world.lines.at(-1)).toContain("backup interrupted");
    expect(world.scheduler.counters.failed).toBe(0);
  });

  it("keeps the newest backups when the clock is set back", async () => {
    const world = await withTwoBackups();
    expect([await world.after(-10_000), await world.after(1)]).toEqual(["list", ""]);
    await world.after(-100 * hour, 1);
    expect(await world.after(1)).toBe("");
    await world.after(hour, 1);
    expect(world.target.revisions).toEqual([3, 4]);
  });

  it("takes a backup that is due when it closes, but does not wait for one that hangs", async () => {
    const world = newWorld();
    await world.scheduler.close(60_000);
    expect(world.target.calls.splice(0)).toEqual(["list", "record", "write", "read"]);
    expect(await world.after(hour, 1)).toBe("");
    world.target.fault = "hang";
    await world.start().close(1);
    await world.scheduler.finish();
    expect(world.lines.at(-1)).toContain("backup interrupted");
    expect(world.target.revisions).toEqual([1]);
  });
});
