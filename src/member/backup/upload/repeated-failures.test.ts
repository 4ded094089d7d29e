import { setImmediate as nextTurn } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { named } from "../format/backup-name.ts";
import { BackedUpStore, wrote } from "../testing/backed-up-store.ts";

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
    const store = await wrote(await started({ backupsKept: 1 }));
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

  it.each([0, 1])(
    "whose response was lost is kept, and %i writes later another is taken",
    async (writes) => {
      const store = await started({ backupLagMs: 0, backupsKept: 3 });
      store.target.fault = "lose";
      await store.after(hour, 1);
      store.target.fault = undefined;
      const calls = await store.after(5_000, writes);
      expect(calls).toBe(writes ? "list read list write read" : "list read");
      expect(store.scheduler.counters).toMatchObject({ saved: 2 + writes, failed: 1 });
    },
  );

  it("that starts a series backs off if it fails after the listing", async () => {
    const store = new BackedUpStore({ backupLagMs: 1_000 });
    store.target.fault = "write";
    for (const ms of [0, 4_999, 1]) await store.after(ms, 1);
    expect(store.lines.map((line) => /\d+ ms/.exec(line)?.[0])).toEqual(["5000 ms", "10000 ms"]);
  });

  it("of an unchanged store is taken again once a key is set", async () => {
    const store = await started({ backupLagMs: 0 });
    store.start({ backupKey: "a secret of enough length" });
    store.target.nowMs += 1;
    await store.backUp();
    expect(store.target.objects("backup").map((one) => one.isEncrypted)).toEqual([false, true]);
  });
});

describe("nothing is deleted", () => {
  it("with backupsKept 0, not even merged pieces", async () => {
    const store = await started({ backupsKept: 0 });
    for (let count = 0; count < 16; count++) await wrote(store);
    await store.after(1);
    await store.backUp(true);
    expect(store.target.objects("piece")).toHaveLength(17);
  });

  it.each(["the store is damaged", "a predecessor's large backup is not verified"])(
    "while %s",
    async (why) => {
      const store = await wrote(await started());
      await store.backUp(true);
      const { name } = store.target.objects("backup")[1]!;
      if (why.includes("large")) store.target.files.set(name, Buffer.alloc(17 * 2 ** 20));
      else store.isDamaged = true;
      store.start({ backupsKept: 1 });
      await store.after(hour);
      expect([store.scheduler.counters.unchanged, store.target.revisions]).toEqual([1, [1, 2]]);
    },
  );
});

describe("a stop", () => {
  it("gives each upload its time, leaves no timer, and then takes no backup", async () => {
    const store = await started();
    const timers: { delayMs: number; isCanceled: boolean }[] = [];
    const setTimer = (delayMs: number) => {
      const timer = { delayMs, isCanceled: false };
      timers.push(timer);
      return { cancel: () => Object.assign(timer, { isCanceled: true }) };
    };
    Object.assign(store.target.clock, { setTimer });
    store.start();
    store.put();
    await store.scheduler.close(7_000);
    store.put();
    await store.scheduler.finish();
    expect(timers).toEqual(
      [7_000, 3_000, 2_000, 1_500].map((delayMs) => ({ delayMs, isCanceled: true })),
    );
    await store.scheduler.close(7_000);
    await expect(store.backUp()).rejects.toMatchObject({ code: "NOT_LEADER" });
  });

  it("does not try a target again that has failed during the close", async () => {
    const store = await started();
    store.target.fault = "write";
    store.put();
    await store.scheduler.close(60_000);
    store.target.calls.length = 0;
    await store.scheduler.finish();
    expect(store.target.calls).toEqual([]);
  });
});

it("reports the time up to which a failing target has the writes", async () => {
  const store = await wrote(await started());
  store.target.fault = "write";
  await store.after(1_000, 1);
  const currentAtMs = store.target.nowMs;
  await store.after(20_000);
  expect(store.scheduler.report()).toMatchObject({ currentAtMs, lagMs: 20_000 });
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
