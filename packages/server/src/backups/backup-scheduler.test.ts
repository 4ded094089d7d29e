import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { setImmediate as nextTurn } from "node:timers/promises";
import { sealedBackup } from "@d-engine/client/internal";
import { abortable, EngineError } from "@d-engine/core";
import { nodeClock } from "@d-engine/storage";
import { describe, expect, it } from "vitest";
import { backupName, parseBackupName } from "./backup-name.js";
import { BackupScheduler } from "./backup-scheduler.js";
import { BACKUP_DEFAULTS, type BackupSettings } from "./backup-settings.js";
import type { BackupTarget } from "./backup-target.js";

const hour = 3_600_000;
const own = { clusterId: "c1", author: "aaaaaaaa" };

/** A store, a target and a wall clock, which outlive the schedulers that use them. */
class World {
  nowMs = Date.UTC(2027, 0, 1);
  revision = 1;
  authRevision = 0;
  leads = true;
  readonly files = new Map<string, Buffer>();
  readonly calls: string[] = [];
  readonly lines: string[] = [];
  fault: "list" | "read" | "remove" | "damage" | "hang" | undefined;
  scheduler = this.start();

  start(settings: BackupSettings = {}): BackupScheduler {
    const log = (line: string) => void this.lines.push(line);
    this.scheduler = new BackupScheduler({
      node: {
        ...own,
        authors: () => [own.author, "bbbbbbbb"],
        leads: () => this.leads,
        isBlank: () => this.revision === 0,
        catchUp: async () => ({ revision: this.revision, authRevision: this.authRevision }),
        withSnapshot: (_, use) =>
          use(sealedBackup(Readable.from([Buffer.alloc(99)]), undefined), 99),
      },
      settings: { ...BACKUP_DEFAULTS, backupsKept: 2, backupDaysKept: 0, ...settings },
      openTarget: (signal) => this.#target(signal),
      clock: { ...nodeClock, wallMs: () => this.nowMs },
      logger: { info: log, warn: log, error: log },
    });
    return this.scheduler;
  }

  /** Lets time pass, ticks, and returns the calls that the target got. */
  async after(ms: number, writes = 0): Promise<string> {
    this.nowMs += ms;
    this.revision += writes;
    this.scheduler.tick();
    await nextTurn();
    return this.calls.splice(0).join(" ");
  }

  get revisions(): (number | undefined)[] {
    return [...this.files.keys()].sort().map((name) => parseBackupName(name)?.revision);
  }

  #target(signal: AbortSignal): BackupTarget {
    const call = (name: string): void => {
      this.calls.push(name);
      if (this.fault === name) throw new EngineError("STORAGE_IO_ERROR", `no ${name}`);
    };
    return {
      describe: (name) => name,
      list: async () => {
        call("list");
        return [...this.files].map(([name, { length }]) => ({ name, bytes: length }));
      },
      write: async (name, pieces) => {
        call("write");
        if (this.fault === "hang") await abortable(new Promise(() => undefined), signal);
        const bytes = await buffer(pieces);
        this.files.set(name, this.fault === "damage" ? bytes.subarray(1) : bytes);
      },
      read: (name) => {
        call("read");
        return Readable.from([this.files.get(name)]);
      },
      remove: async (name) => {
        call("remove");
        this.files.delete(name);
      },
      removeUnfinished: async () => undefined,
    };
  }
}

/** Returns a world with backups of the revisions 1 and 2, the last of which was just taken. */
async function withTwoBackups(): Promise<World> {
  const world = new World();
  await world.after(0);
  await world.after(hour, 1);
  return world;
}

describe("BackupScheduler", () => {
  it("backs up once per interval, and deletes only after it has read the new backup", async () => {
    const world = await withTwoBackups();
    expect(await world.after(hour - 1, 1)).toBe("");
    expect(await world.after(1)).toBe("list write read remove");
    expect(world.revisions).toEqual([2, 3]);
  });

  it("only lists while the store is unchanged, but saves a change of users", async () => {
    const world = await withTwoBackups();
    expect([await world.after(hour), await world.after(9 * hour)]).toEqual(["list", "list"]);
    expect(world.scheduler.report()).toEqual({ currentAtMs: world.nowMs, isOverdue: false });
    world.authRevision++;
    expect(await world.after(hour)).toContain("write");
  });

  it("waits for the first write to a new store", async () => {
    const world = new World();
    world.revision = 0;
    expect([await world.after(0), await world.after(5 * hour)]).toEqual(["list", ""]);
    expect(await world.after(1, 1)).toBe("list write read");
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
    for (const bytes of world.files.values()) bytes[0]! ^= 1;
    world.start();
    expect(await world.after(hour)).toBe("list read write read remove");
  });

  it("deletes a new backup that is damaged, and keeps all older ones", async () => {
    const world = await withTwoBackups();
    world.fault = "damage";
    await world.after(hour, 1);
    expect(world.revisions).toEqual([1, 2]);
    expect(world.scheduler.report().failure).toContain("does not match its stored checksum");
    world.fault = undefined;
    await world.after(5_000);
    expect(world.revisions).toEqual([2, 3]);
  });

  it("neither deletes nor uploads again while a new backup cannot be read", async () => {
    const world = await withTwoBackups();
    world.fault = "read";
    expect(await world.after(hour, 1)).toBe("list write read");
    expect(await world.after(5_000, 1)).toBe("list read");
    world.fault = undefined;
    expect(await world.after(10_000)).toBe("list read remove");
  });

  it("keeps backing up if it may not delete", async () => {
    const world = await withTwoBackups();
    world.fault = "remove";
    await world.after(hour, 1);
    expect(world.scheduler.counters).toMatchObject({ saved: 3, failed: 0, cleanupsFailed: 1 });
  });

  it("deletes its fellow members' backups, and no others", async () => {
    const world = new World();
    const facts = { ...own, atMs: 0, revision: 1, authRevision: 0, isEncrypted: false };
    const others = [
      backupName({ ...facts, clusterId: "c2" }),
      backupName({ ...facts, author: "cccccccc" }),
      backupName({ ...facts, revision: 99 }),
      `${backupName(facts)}.keep`,
    ];
    for (const name of [backupName({ ...facts, author: "bbbbbbbb" }), ...others]) {
      world.files.set(name, Buffer.of());
    }
    for (let count = 0; count < 3; count++) await world.after(hour, 1);
    expect([...world.files.keys()].slice(0, -2)).toEqual(others);
  });

  it.each([
    { settings: { backupsKept: 1, backupDaysKept: 3 }, kept: [5, 7, 8] },
    { settings: { backupsKept: 3, backupDaysKept: 1 }, kept: [6, 7, 8] },
    { settings: { backupsKept: 0 }, kept: [2, 3, 4, 5, 6, 7, 8] },
  ])("keeps the revisions $kept with $settings", async ({ settings, kept }) => {
    const world = new World();
    world.start(settings);
    for (let count = 0; count < 7; count++) await world.after(count && 12 * hour, 1);
    expect(world.revisions).toEqual(kept);
  });

  it("backs off after failures, reports an overdue backup once, and recovers", async () => {
    const world = await withTwoBackups();
    world.fault = "list";
    const calls = [await world.after(hour, 1), await world.after(4_999), await world.after(1)];
    expect([...calls, await world.after(9_999)]).toEqual(["list", "", "list", ""]);
    expect(world.scheduler.report()).toMatchObject({ failure: "no list", isOverdue: false });
    await world.after(hour);
    await world.after(hour);
    expect(world.scheduler.report().isOverdue).toBe(true);
    expect(world.lines.filter((line) => line.startsWith("backup overdue"))).toHaveLength(1);
    world.fault = undefined;
    await world.after(300_000);
    expect(world.scheduler.report()).toEqual({ currentAtMs: world.nowMs, isOverdue: false });
  });

  it("reports a backup that hangs as overdue, and aborts it when leadership ends", async () => {
    const world = await withTwoBackups();
    world.fault = "hang";
    await world.after(hour, 1);
    expect(await world.after(hour)).toBe("");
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
    expect(world.revisions).toEqual([3, 4]);
  });

  it("takes a backup that is due when it closes, but does not wait for one that hangs", async () => {
    const world = new World();
    await world.scheduler.close(60_000);
    expect(world.calls.splice(0)).toEqual(["list", "write", "read"]);
    expect(await world.after(hour, 1)).toBe("");
    world.fault = "hang";
    await world.start().close(1);
    expect(world.lines.at(-1)).toContain("backup interrupted");
    expect(world.revisions).toEqual([1]);
  });
});
