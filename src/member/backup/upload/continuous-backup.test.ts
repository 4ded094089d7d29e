import { describe, expect, it, vi } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import { restorableSpans } from "../catalog/restorable-spans.ts";
import { readCatalog } from "../catalog/stored-line.ts";
import { BackedUpStore } from "../testing/backed-up-store.ts";

const hour = 3_600_000;
const backupKey = "a secret of enough length";

/** Returns a store with a full backup of revision 1, and `pieces` pieces of one write each. */
async function withPieces(pieces: number, settings = {}): Promise<BackedUpStore> {
  const store = new BackedUpStore(settings);
  store.put();
  await store.backUp();
  for (let count = 0; count < pieces; count++) {
    await store.after(1_000, 1);
    await store.backUp();
  }
  return store;
}

async function spansOf({ target, clusterId }: BackedUpStore): Promise<string[]> {
  const spans = restorableSpans((await readCatalog(target.open())).get(clusterId)!);
  return spans.map(
    ({ from, to, endsInGap }) => `${from.revision}-${to.revision}${endsInGap ? "!" : ""}`,
  );
}

describe("continuous backup", () => {
  it("stays one line if the next leader can read an entry that was damaged", async () => {
    const store = await withPieces(1);
    store.author = "bbbbbbbb";
    store.start();
    await store.backUp();
    store.put();
    store.damagedEntry = store.machine.lastApplied;
    await store.backUp();
    store.damagedEntry = -1;
    store.author = "aaaaaaaa";
    store.start();
    for (const revision of [4, 5, 6]) {
      await store.after(revision === 6 ? 3 * hour : 0, 1);
      await store.backUp();
      expect(await store.load()).toMatchObject({ revision, backup: { line: store.clusterId } });
    }
  });

  it.each([0, 3])("gets past a damaged log entry that %i entries follow", async (later) => {
    const store = await withPieces(1);
    store.put();
    store.damagedEntry = store.machine.lastApplied;
    for (let count = 0; count < later; count++) store.put();
    await store.backUp();
    store.put();
    await store.backUp();
    expect(await spansOf(store)).toEqual(["1-2", `${3 + later}-${4 + later}`]);
  });

  it.each([10_000, 1_000])("uploads a write after half of a lag of %i ms", async (backupLagMs) => {
    const store = await withPieces(0, { backupLagMs });
    expect([await store.after(1, 1), await store.after(backupLagMs / 2 - 1, 1)]).toEqual(["", ""]);
    expect(store.scheduler.report().lagMs).toBe(backupLagMs / 2 - 1);
    expect(await store.after(1)).toBe("write");
    expect(store.scheduler.report().lagMs).toBe(0);
    expect((await store.load()).revision).toBe(3);
  });

  it("uploads nothing for renewals, and only the last of them with the next write", async () => {
    const store = await withPieces(0);
    for (const id of [7, 8]) store.apply({ kind: "leaseGrant", id, ttlMs: 10_000, session: false });
    for (let count = 0; count < 200; count++) {
      store.apply(
        count % 3 === 0 ? { kind: "time" } : { kind: "leaseKeepAlive", id: 6 + (count % 3) },
      );
      expect(await store.after(3_000)).toBe("");
    }
    store.put("held", "", 7);
    await store.backUp();
    expect(store.target.objects("piece")).toHaveLength(1);
    expect(store.target.files.get(store.target.objects("piece")[0]!.name)!.length).toBeLessThan(
      200,
    );
    expect((await store.load()).machine.stateHash()).toEqual(store.machine.stateHash());
  });

  it("uploads a change of users", async () => {
    const store = await withPieces(0);
    store.addRole("reader");
    expect(await store.after(5_000)).toBe("write");
    expect([...(await store.load()).machine.auth.roles.keys()]).toContain("reader");
  });

  it("continues the series after a takeover, with the writes that were not uploaded", async () => {
    const store = await withPieces(1);
    await store.after(1_000, 2);
    store.author = "bbbbbbbb";
    expect(store.start().report().lagMs).toBeUndefined();
    expect([await store.after(500), await store.after(0)]).toEqual(["list record", "write"]);
    expect([store.target.revisions, await spansOf(store)]).toEqual([[1], ["1-4"]]);
  });

  it("counts the lag from the last upload if it does not know when a write was made", async () => {
    const store = await withPieces(1);
    await store.after(1_000, 1);
    store.start();
    store.target.fault = "write";
    await store.after(2_000);
    expect(store.scheduler.report().lagMs).toBe(3_000);
  });

  it("reports the lag while the target fails, and then catches up without a full backup", async () => {
    const store = await withPieces(0);
    store.target.fault = "write";
    for (let count = 0; count < 30; count++) await store.after(10_000, 1);
    expect(store.scheduler.report()).toMatchObject({ lagMs: 290_000, failure: "no write" });
    expect(store.lines.filter((line) => line.includes("failed"))).toHaveLength(1);
    expect(store.scheduler.neededFrom).toBe(2);
    store.target.fault = undefined;
    expect(await store.after(10_000)).toBe("write");
    expect(store.scheduler.report()).toMatchObject({ lagMs: 0, failure: undefined });
    expect(await spansOf(store)).toEqual(["1-31"]);
  });

  it("tries the target again within the lag if it fails at the start", async () => {
    const store = await withPieces(1);
    store.target.fault = "list";
    store.start();
    for (let count = 0; count < 20; count++) expect(await store.after(5_000, 1)).toBe("list");
    expect(store.scheduler.neededFrom).toBe(0);
  });

  it("starts over with a full backup if the log has lost what it needs", async () => {
    const store = await withPieces(1);
    await store.after(0, 2);
    store.purge(store.machine.lastApplied - 1);
    expect([await store.after(5_000), await store.after(0)]).toEqual(["", "list write read write"]);
    expect([store.scheduler.counters.seriesBroken, await spansOf(store)]).toEqual([
      1,
      ["1-2", "4-4"],
    ]);
    const { revision } = await store.load({ until: { kind: "revision", revision: 3 } });
    expect([revision, store.lines.at(-1)]).toEqual([
      2,
      expect.stringContaining("has nothing between"),
    ]);
  });

  it("reports a gap that it finds after a takeover", async () => {
    const store = await withPieces(1);
    store.put();
    store.purge();
    store.start();
    await store.backUp();
    expect([store.scheduler.counters.seriesBroken, await spansOf(store)]).toEqual([
      1,
      ["1-2", "3-3"],
    ]);
  });

  it("does not continue a series of another history with the same cluster id", async () => {
    const store = await withPieces(2);
    const { target, clusterId } = store;
    const twin = new BackedUpStore({}, { target, clusterId });
    await twin.after(1);
    for (let count = 0; count < 4; count++) twin.put("twin");
    await twin.backUp();
    expect((await twin.load()).machine.stateHash()).toEqual(twin.machine.stateHash());
  });

  it("takes a full backup when the key changes, and encrypts its pieces", async () => {
    const store = await withPieces(1, { backupKey });
    store.start({ backupKey: `another ${backupKey}` });
    store.put("key", "in the clear");
    await store.backUp();
    store.put("key", "in the clear");
    await store.backUp();
    expect([store.target.revisions, (await store.load()).revision]).toEqual([[1, 3], 4]);
    expect([...store.target.files.values()].join()).not.toContain("in the clear");
  });

  it("repairs a series that has lost a piece, at the next listing", async () => {
    const store = await withPieces(3);
    store.target.files.delete(store.target.objects("piece")[1]!.name);
    await store.scheduler.close(60_000);
    await store.scheduler.finish();
    expect([store.target.revisions, (await store.load()).revision]).toEqual([[1], 4]);
  });

  it("does not know the lag while it cannot replace a backup that the target has lost", async () => {
    const store = await withPieces(1);
    store.target.files.delete(store.target.objects("backup")[0]!.name);
    store.target.fault = "write";
    await store.after(hour);
    expect(store.scheduler.report()).not.toHaveProperty("lagMs");
  });

  it("merges small pieces, so that a restore needs few requests", async () => {
    const store = await withPieces(300);
    await store.after(0);
    expect(
      store.target
        .objects("piece")
        .map(({ level }) => level)
        .join(""),
    ).toBe(`211${"0".repeat(12)}`);
    expect((await store.load({ until: { kind: "revision", revision: 100 } })).revision).toBe(100);
  });

  it("merges from memory, which replaces a damaged piece", async () => {
    const store = await withPieces(15);
    store.target.files.get(store.target.objects("piece")[3]!.name)![9]! ^= 1;
    await store.after(0, 1);
    await store.after(5_000);
    expect(await store.after(0)).toBe(`write${" remove".repeat(16)}`);
    expect([store.target.revisions, (await store.load()).revision]).toEqual([[1], 17]);
  });

  it("holds at most 8 MiB of pieces for merging", async () => {
    const store = await withPieces(16);
    for (let count = 0; count < 9; count++) {
      store.put("large", Buffer.alloc(1_000_000));
      await store.backUp();
    }
    expect(await store.after(0)).toBe("");
  });

  it("uploads all pieces of a burst before backUp resolves", async () => {
    const store = await withPieces(0);
    for (let count = 0; count < 10; count++) store.put("large", Buffer.alloc(1 << 20));
    expect(await store.backUp()).toBe(11);
    expect([store.target.objects("piece").length, (await store.load()).revision]).toEqual([3, 11]);
  });

  it.each([{}, { backupKey }, { backupLagMs: 0 }])(
    "continues while downloads fail, with %o",
    async (settings) => {
      const store = new BackedUpStore(settings);
      store.target.fault = "read";
      for (let count = 0; count < 4; count++) {
        if (count === 2) store.start();
        store.put();
        await store.backUp();
      }
      store.target.fault = undefined;
      expect((await store.load()).revision).toBe(4);
    },
  );

  it("replaces a backup that turns out to be damaged once it can be read", async () => {
    const store = new BackedUpStore();
    store.target.fault = "read";
    await store.after(0, 1);
    store.target.files.get(store.target.objects("backup")[0]!.name)![50]! ^= 1;
    store.target.fault = "remove";
    await store.after(5_000, 1);
    await store.backUp();
    expect((await store.load()).backup.revision).toBe(2);
  });

  it("continues, and deletes no backup, while the store is damaged", async () => {
    const store = await withPieces(0, { backupsKept: 1 });
    store.isDamaged = true;
    for (let count = 0; count < 40; count++) await store.after(hour, 1);
    expect(await store.backUp()).toBe(41);
    expect(store.scheduler.report().failure).toContain("damaged store");
    expect(await spansOf(store)).toEqual(["1-41"]);
    expect(store.scheduler.counters.piecesMerged).toBeGreaterThan(0);
  });

  it("keeps the pieces after the newest backups, and deletes the others", async () => {
    const store = await withPieces(0, { backupDaysKept: 2 });
    for (const hours of [24, 1, 1]) {
      await store.after(0, 2);
      await store.after(5_000);
      await store.after(hours * hour);
    }
    expect([store.target.revisions, await spansOf(store)]).toEqual([
      [1, 5, 7],
      ["1-1", "5-7"],
    ]);
    expect(store.target.objects("start")).toHaveLength(3);
  });

  it.each([
    { hasFixedInterval: false, backups: [1] },
    { hasFixedInterval: true, backups: [1, 2] },
  ])(
    "saves a large store again after an hour if $hasFixedInterval",
    async ({ backups, ...settings }) => {
      const store = new BackedUpStore(settings);
      store.put("large", Buffer.alloc(17 << 20));
      await store.backUp();
      // Compression runs on the thread pool.
      const { counters } = store.scheduler;
      const checked = (times) =>
        vi.waitFor(() => expect(counters.saved + counters.unchanged).toBe(times), 10_000);
      await store.after(hour, 1);
      await checked(2);
      expect(store.target.revisions).toEqual(backups);
      await store.after(23 * hour);
      await checked(3);
      expect(store.target.revisions).toEqual([1, 2]);
    },
  );
});

describe("the revision of backUp", () => {
  const restores = async (store: BackedUpStore, revision: number) =>
    expect((await store.load({ until: { kind: "revision", revision } })).revision).toBe(revision);

  it.each([10_000, 0])(
    "can be restored if writes overtake it, with a lag of %i",
    async (backupLagMs) => {
      const store = new BackedUpStore({ backupLagMs });
      store.put();
      const saving = store.backUp();
      store.put();
      await restores(store, await saving);
    },
  );

  it("can be restored if the store is empty", async () => {
    const store = new BackedUpStore();
    await restores(store, await store.backUp());
  });

  it.each(["backup", "start", "piece", "home"] as const)(
    "can be restored after the loss of a %s",
    async (kind) => {
      for (const writes of [0, 1]) {
        const store = await withPieces(2);
        store.target.files.delete(store.target.objects(kind)[0]!.name);
        if (writes > 0) store.put();
        await restores(store, await store.backUp());
      }
    },
  );

  it("costs a listing of only the newest objects of a large target", async () => {
    const store = await withPieces(0, { backupsKept: 0 });
    const { target } = store;
    for (let count = 0; count < 1_001; count++) target.files.set(`d-engine-1${count}`, Buffer.of());
    await store.backUp();
    target.listedEntries = 0;
    await store.backUp();
    expect(target.listedEntries).toBeLessThan(5);
    target.files.delete(target.objects("backup")[0]!.name);
    await restores(store, await store.backUp());
  });
});

describe("a stop", () => {
  it("soon after a takeover does not let the last writes wait for a full backup", async () => {
    const store = await withPieces(0);
    store.target.nowMs += hour;
    store.onSnapshot = () => new Promise(() => undefined);
    const scheduler = store.start();
    store.put();
    await scheduler.close(1);
    expect((await store.load()).revision).toBe(2);
  });

  it("does not count a full backup that it interrupts as a failure", async () => {
    const store = await withPieces(0);
    store.target.nowMs += hour;
    store.put();
    store.onSnapshot = () => Promise.reject(new EngineError("CLOSED", "the engine is closing"));
    await store.stop();
    expect(store.lines.at(-1)).toBe("backup interrupted: the engine is closing");
    expect(store.scheduler.counters.failed).toBe(0);
  });

  it("uploads the writes before and during the close, even without leadership", async () => {
    const store = new BackedUpStore();
    store.put();
    await store.scheduler.close(60_000);
    store.leads = false;
    await store.after(0, 1);
    await store.scheduler.finish();
    expect((await store.load()).revision).toBe(2);
    expect(store.lines.join()).not.toContain("stopping");
  });

  it.each([
    { fault: "hang", waitMs: 1, says: "closeTimeoutMs has run out" },
    { fault: "write", waitMs: 60_000, says: "no write" },
  ] as const)("warns of what it leaves behind: $says", async ({ fault, waitMs, says }) => {
    const store = await withPieces(0);
    await store.after(0, 1);
    await store.after(1_500);
    store.target.fault = fault;
    await store.scheduler.close(waitMs);
    await store.scheduler.finish();
    expect(store.lines.join()).toContain(
      `of the last 2 s up to revision 2 may not be backed up (${says})`,
    );
  });
});

describe("a restore", () => {
  it("stops at a time, to the millisecond", async () => {
    const store = await withPieces(0);
    const fromMs = store.target.nowMs;
    for (let count = 0; count < 5; count++) await store.after(1, 2);
    await store.backUp();
    const until = (ms: number) => store.load({ until: { kind: "time", atMs: fromMs + ms } });
    expect((await Promise.all([0, 1, 4, 99].map(until))).map((one) => one.revision)).toEqual([
      1, 3, 9, 11,
    ]);
    await expect(until(-1)).rejects.toThrow("the oldest backup in the target is of 2027-01-01");
    const beyond = store.load({ until: { kind: "revision", revision: 12 } });
    await expect(beyond).rejects.toThrow("ends at revision 11");
  });

  it.each([
    { how: "missing", settings: {} },
    { how: "damaged", settings: {} },
    { how: "damaged", settings: { backupKey } },
    { how: "replaced", settings: {} },
    { how: "replaced", settings: { backupKey } },
  ])(
    "reports a $how piece with the time up to which the data is whole",
    async ({ how, settings }) => {
      const store = await withPieces(3, settings);
      const { files } = store.target;
      const [first = "", second = ""] = store.target.objects("piece").map(({ name }) => name);
      if (how === "missing") files.delete(second);
      else
        files.set(
          second,
          how === "damaged" ? files.get(second)!.subarray(0, -1) : files.get(first)!,
        );
      const whole = "the data is whole up to 2027-01-01T00:00:01.000Z (revision 2)";
      await expect(store.load()).rejects.toMatchObject({
        code: "DATA_CORRUPTION",
        message: expect.stringContaining(whole),
      });
      expect((await store.load({ skipDamaged: true })).revision).toBe(2);
      expect(store.lines.at(-1)).toContain(whole);
      expect((await store.load({ until: { kind: "revision", revision: 2 } })).revision).toBe(2);
      expect(await spansOf(store)).toEqual([how === "missing" ? "1-2!" : "1-4"]);
    },
  );

  it("goes around a damaged full backup if the pieces lead just as far", async () => {
    const store = await withPieces(2);
    await store.backUp(true);
    store.target.files.get(store.target.objects("backup")[1]!.name)![50]! ^= 1;
    expect(await store.load()).toMatchObject({ revision: 3, backup: { revision: 1 } });
    expect(store.lines.at(-1)).toContain("skipping a damaged backup");
  });

  it("follows a running store that merges the pieces while they are read", async () => {
    const store = await withPieces(15);
    await store.after(0, 1);
    await store.after(5_000);
    store.target.onRead = async () => {
      store.target.onRead = undefined;
      await store.after(0);
    };
    expect(await store.load()).toMatchObject({ revision: 17, state: { pieces: 1 } });
  });

  it.each([
    { name: "a plain backup", own: {}, says: "is not encrypted" },
    { name: "an encrypted backup under another name", own: { backupKey }, says: "another name" },
  ])("does not take $name for the latest", async ({ own, says }) => {
    const [store, other] = [await withPieces(0, { backupKey }), await withPieces(1, own)];
    await other.backUp(true);
    const { name } = other.target.objects("backup")[1]!;
    store.target.files.set(
      name.replace(other.clusterId, store.clusterId),
      other.target.files.get(name)!,
    );
    await expect(store.load()).rejects.toThrow(says);
  });

  it("notices a plain backup that was renamed to a higher revision", async () => {
    const store = await withPieces(1);
    const { name } = store.target.objects("backup")[0]!;
    const renamed = name.replace("-r1.", "-r9.").replace("T000000", "T000009");
    store.target.files.set(renamed, store.target.files.get(name)!);
    await expect(store.load()).rejects.toThrow("was renamed: it holds revision 1, not 9");
  });
});
