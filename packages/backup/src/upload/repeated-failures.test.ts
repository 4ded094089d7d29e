import { setImmediate as nextTurn } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { named } from "../format/backup-name.js";
import { BackedUpStore, wrote } from "../testing/backed-up-store.js";

const hour = 3_600_000;

/** Returns the lines that the store has logged since the last call, up to the first colon or comma. */
const newsOf = ({ lines }: BackedUpStore) => lines.splice(0).map((line) => line.split(/[:,]/)[0]);

async function started(settings = {}): Promise<BackedUpStore> {
  const store = await wrote(new BackedUpStore(settings));
  store.lines.length = 0;
  return store;
}

describe("each of two outages", () => {
  it("of uploads is logged once, and starts with the shortest backoff", async () => {
    const store = await started({ backupLagMs: 1_000 });
    for (const outage of [1, 2]) {
      store.target.fault = "write";
      await store.after(0, 1);
      const calls = [];
      for (const ms of [500, 499, 1, 999, 1]) calls.push(await store.after(ms));
      expect(calls).toEqual(["write", "", "write", "", "write"]);
      store.target.fault = undefined;
      await store.after(2_000);
      expect(newsOf(store)).toEqual([
        "continuous backup failed and keeps trying",
        "continuous backup works again",
      ]);
      expect(store.scheduler.counters.piecesFailed).toBe(3 * outage);
    }
  });

  it("of listings fails backUp, and is logged once", async () => {
    const store = await started();
    for (const _ of [1, 2]) {
      store.target.fault = "list";
      for (const _ of [1, 2]) await expect(wrote(store)).rejects.toThrow("no list");
      expect(store.scheduler.report().failure).toBe("no list");
      store.target.fault = undefined;
      await store.after(60_000);
      expect(store.scheduler.report().failure).toBeUndefined();
      expect(newsOf(store)).toEqual(["cannot check the backups"]);
    }
  });

  it("of full backups starts with the shortest backoff, and becomes overdue", async () => {
    const store = await started({ backupLagMs: 0 });
    for (const _ of [1, 2]) {
      store.target.fault = "list";
      await store.after(hour, 1);
      expect(store.lines).toEqual(["backup failed, next attempt in 5000 ms: no list"]);
      await expect(store.backUp()).rejects.toThrow("no list");
      await store.after(hour);
      store.target.fault = undefined;
      await store.after(60_000);
      expect(newsOf(store).slice(1)).toEqual([
        "backup failed",
        "backup overdue",
        "backup failed",
        "backup saved and verified",
        "backups work again",
      ]);
    }
  });
});

describe("an upload that is asked for", () => {
  it("ends the backoff, so that the next write is within the lag", async () => {
    const store = await started({ backupLagMs: 1_000 });
    store.target.fault = "write";
    for (let count = 0; count < 6; count++) await store.after(9_000, 1);
    store.target.fault = undefined;
    await store.backUp();
    await store.after(0, 1);
    expect(store.scheduler.dueMs).toBe(store.target.nowMs + 500);
    expect(await store.after(500)).toBe("write");
  });

  it("by hurry starts at once, but not during a backoff", async () => {
    const store = await started();
    const hurried = async () => {
      const isBehind = [store.scheduler.hurry(), store.scheduler.hurry()];
      await nextTurn();
      return [...isBehind, ...store.target.calls.splice(0)];
    };
    store.put();
    expect([await hurried(), await hurried()]).toEqual([
      [true, true, "write"],
      [false, false],
    ]);
    store.target.fault = "write";
    store.put();
    expect([await hurried(), await hurried()]).toEqual([
      [true, true, "write"],
      [true, true],
    ]);
  });
});

describe("a node that leads again", () => {
  it("refuses backUp in between, and then continues its series", async () => {
    const store = await started();
    for (const revision of [2, 3]) {
      store.leads = false;
      store.put();
      await expect(store.backUp()).rejects.toMatchObject({ code: "NOT_LEADER" });
      expect([store.scheduler.hurry(), store.scheduler.dueMs]).toEqual([false, Infinity]);
      store.leadAgain();
      expect(await store.backUp()).toBe(revision);
      expect((await store.load()).revision).toBe(revision);
    }
    expect(store.target.revisions).toEqual([1]);
  });
});

describe("a full backup", () => {
  it("whose log is purged meanwhile fails, and the next one starts a series", async () => {
    const store = new BackedUpStore();
    store.put();
    store.target.onRead = async () => {
      store.put();
      store.purge();
    };
    await expect(store.backUp()).rejects.toThrow("the log was purged while");
    store.target.onRead = undefined;
    await wrote(await wrote(store));
    expect((await store.load()).revision).toBe(store.machine.revision);
  });

  it("fails backUp if the target loses it every time", async () => {
    const store = await started();
    const { files } = store.target;
    store.target.onRead = async (name) => void files.delete(name);
    store.put();
    await expect(store.backUp(true)).rejects.toThrow(/^no d-engine-.*snapshot$/);
    expect([store.target.revisions, store.scheduler.counters.saved]).toEqual([[1], 1]);
  });

  it("fails backUp if its series is lost twice in a row", async () => {
    const store = await started();
    const { files } = store.target;
    const set = files.set.bind(files);
    files.set = (name, bytes) => (name.endsWith(".start") ? files : set(name, bytes));
    files.delete(store.target.objects("start")[0]!.name);
    await expect(wrote(store)).rejects.toThrow("too slow for the writes");
  });

  it("removes its own unfinished uploads, except a piece that may be in flight", async () => {
    const store = await wrote(await started());
    const [backup, piece] = [store.target.objects("backup")[0]!, store.target.objects("piece")[0]!];
    const next = { ...piece, from: piece.to, to: { ...piece.to, index: piece.to.index + 1 } };
    const nameOf = (object: typeof piece) => named(object, object).name;
    const abandoned = [backup, piece, { ...next, series: "00000000" }];
    const others = [next, { ...backup, author: "cccccccc" }, { ...backup, line: "other" }];
    for (const object of [...abandoned, ...others]) store.target.unfinished.add(nameOf(object));
    store.target.unfinished.add("notes");
    await store.backUp(true);
    expect([...store.target.unfinished]).toEqual([...others.map(nameOf), "notes"]);
  });

  it("of an unchanged store is taken again once a key is set", async () => {
    const store = await started({ backupLagMs: 0 });
    store.start({ backupKey: "a secret of enough length" });
    store.target.nowMs += 1;
    await store.backUp();
    expect(store.target.objects("backup").map((one) => one.isEncrypted)).toEqual([false, true]);
  });
});

describe("pieces without writes", () => {
  it("are merged only with each other, so that an old write does not look newer", async () => {
    const store = await started();
    store.apply({ kind: "leaseGrant", id: 1, ttlMs: hour, session: false });
    await wrote(store);
    for (let count = 0; count < 16; count++) {
      store.put("worker", "", 1);
      await store.backUp();
      await store.after(1);
    }
    expect(store.target.objects("piece")).toMatchObject([
      { revision: 2, level: 0, isTransient: false },
      { revision: 18, level: 1, isTransient: true },
    ]);
  });
});
