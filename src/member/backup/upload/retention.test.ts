import { describe, expect, it } from "vitest";
import { recordChoice } from "../catalog/line-records.ts";
import { BackedUpStore, wrote } from "../testing/backed-up-store.ts";

const hour = 3_600_000;
const day = 24 * hour;

const namesOf = ({ target, clusterId }: BackedUpStore) =>
  [...target.files.keys()].filter(
    (name) => name.includes(`Z-${clusterId}-`) && !name.endsWith("alive"),
  );

describe("retention", () => {
  it.each(["restores", "full backups"])(
    "keeps the history through 40 %s in 10 hours",
    async (what) => {
      let store = await wrote(await wrote(await wrote(new BackedUpStore({ backupsKept: 12 }))));
      const atMs = store.target.nowMs - 1;
      for (let count = 0; count < 40; count++) {
        store.target.nowMs += hour / 4;
        if (what === "restores") store = await store.restored();
        await (await wrote(store)).backUp(true);
      }
      expect((await store.load({ until: { kind: "time", atMs } })).revision).toBe(2);
      if (what === "full backups") expect(store.target.revisions.length).toBeLessThanOrEqual(24);
    },
  );

  describe("by default", () => {
    const defaults = {
      backupsKept: 24,
      backupDaysKept: 7,
      hasFixedCount: false,
      hasFixedDays: false,
    };

    it.each([
      { settings: defaults, kept: 7 },
      { settings: { ...defaults, hasFixedDays: true, backupDaysKept: 10 }, kept: 10 },
      { settings: { ...defaults, hasFixedCount: true }, kept: 24 },
    ])("keeps $kept backups of a store that writes once a day", async ({ settings, kept }) => {
      const store = await wrote(new BackedUpStore(settings));
      for (let count = 0; count < 30; count++) await store.after(day, 1);
      expect(store.target.revisions).toHaveLength(kept);
    });

    it("can restore the whole last day, even if its first backup is older", async () => {
      const store = await wrote(new BackedUpStore({ ...defaults, backupDaysKept: 0 }));
      await store.after(hour, 1);
      store.target.nowMs += 2 * day;
      const atMs = store.target.nowMs;
      for (let count = 0; count < 10; count++) await store.after(hour, 1);
      expect((await store.load({ until: { kind: "time", atMs } })).revision).toBe(2);
      expect(store.target.revisions[0]).toBe(2);
    });

    it("keeps three backups when the clock jumps a year ahead", async () => {
      const store = await wrote(new BackedUpStore(defaults));
      for (let count = 0; count < 10; count++) await store.after(hour, 1);
      await store.after(365 * day, 1);
      expect(store.target.revisions).toEqual([10, 11, 12]);
    });

    it("lets old backups of an idle store expire", async () => {
      const store = await wrote(new BackedUpStore(defaults));
      for (let count = 0; count < 10; count++) await store.after(hour, 1);
      await store.after(8 * day);
      expect(store.target.revisions).toEqual([9, 10, 11]);
    });
  });

  it("is pointed out by a restore to a time whose writes have expired", async () => {
    const first = await wrote(
      await wrote(new BackedUpStore({ backupsKept: 1, backupDaysKept: 3 })),
    );
    const atMs = first.target.nowMs;
    first.target.nowMs += day;
    await (await wrote(await first.restored())).after(day, 1);
    expect((await first.load({ until: { kind: "time", atMs } })).revision).toBe(1);
    expect(first.lines.at(-1)).toContain("no longer kept");
  });

  it("does not grow with the number of deploys", async () => {
    let store = await wrote(new BackedUpStore());
    const counts: number[] = [];
    for (let count = 0; count < 40; count++) {
      store.target.nowMs += hour;
      store = await wrote(await store.restored());
      counts.push(store.target.files.size);
    }
    expect(counts[39]).toBe(counts[19]);
  });

  it("deletes the unfinished upload of a lost machine with its backups", async () => {
    const lost = await wrote(new BackedUpStore());
    const { target } = lost;
    const store = await wrote(await lost.restored());
    const stranger = await wrote(new BackedUpStore({}, { target }));
    const names = [lost, stranger].map(
      (one) => namesOf(one).find((name) => name.endsWith("snapshot"))!,
    );
    for (const name of names) target.unfinished.add(name);
    await store.after(hour, 1);
    expect([...target.unfinished]).toEqual(names);
    for (let count = 0; count < 4; count++) await store.after(day, 1);
    expect([...target.unfinished]).toEqual([names[1]]);
  });

  it("deletes earlier lines, and no other store", async () => {
    const first = await wrote(new BackedUpStore());
    const drill = await first.restored();
    await drill.backUp();
    const store = await wrote(await (await wrote(first)).restored());
    const stranger = await wrote(new BackedUpStore({}, { target: first.target }));
    await recordChoice(first.target.open(), { cluster: store.clusterId, nowMs: 0 });
    for (let count = 0; count < 4; count++) {
      await store.after(day, 1);
      expect((await store.load()).backup.line).toBe(store.clusterId);
    }
    expect([first, drill, stranger].map((one) => namesOf(one).length)).toEqual([0, 4, 3]);
  });

  it("keeps the side of a fork that was not chosen, and the choice", async () => {
    const old = await wrote(new BackedUpStore());
    let store = await wrote(await old.restored());
    await wrote(old);
    await recordChoice(old.target.open(), { cluster: store.clusterId, nowMs: 0 });
    for (let count = 0; count < 5; count++) {
      store = await wrote(await store.restored());
      await store.after(day, 1);
    }
    expect((await store.load({ cluster: old.clusterId })).revision).toBe(2);
  });

  it.each([
    { backupsKept: 1, skewMs: 0 },
    { backupsKept: 3, skewMs: 0 },
    { backupsKept: 3, skewMs: 400 * day },
  ])(
    "of a staging copy with %o deletes nothing of an idle store",
    async ({ backupsKept, skewMs }) => {
      const earlier = await wrote(new BackedUpStore({ backupsKept: 3 }));
      earlier.target.nowMs += hour;
      const production = await wrote(await earlier.restored());
      earlier.target.nowMs += 4 * hour;
      await wrote(production);
      const staging = Object.assign(await production.restored(), { skewMs });
      staging.start({ backupsKept });
      for (let count = 0; count < 60; count++) {
        const names = [earlier, production].flatMap(namesOf);
        await (await wrote(staging)).backUp(true);
        expect([earlier, production].flatMap(namesOf)).toEqual(names);
        await production.after(hour);
      }
      expect(production.target.objects("alive")).toHaveLength(1);
      await staging.after(3 * day, 1);
      expect(namesOf(production)).toEqual([]);
    },
  );

  it("of a replaced copy whose clock is ahead deletes nothing of an idle store", async () => {
    const first = await wrote(new BackedUpStore({ backupsKept: 1 }));
    const copy = Object.assign(await first.restored(), { skewMs: 400 * day });
    await copy.backUp();
    await (await copy.restored()).backUp();
    await first.after(hour);
    await copy.after(4 * hour);
    expect(namesOf(first)).toHaveLength(3);
  });

  it("that is left to a lifecycle rule renews an unchanged backup daily", async () => {
    const store = await wrote(new BackedUpStore({ backupsKept: 0 }));
    for (let count = 0; count < 50; count++) await store.after(hour);
    expect(store.target.revisions).toEqual([1, 1, 1]);
  });

  it("keeps the common parent of a fork until one side is chosen", async () => {
    const parent = await wrote(new BackedUpStore({ backupsKept: 1 }));
    const [store, rival] = [await parent.restored(), await parent.restored()];
    await wrote(store);
    await wrote(rival);
    const names = namesOf(parent);
    for (let count = 0; count < 4; count++) await store.after(day, 1);
    expect(namesOf(parent)).toEqual(names);
    await recordChoice(parent.target.open(), { cluster: store.clusterId, nowMs: 0 });
    await store.after(day, 1);
    expect(namesOf(parent)).toEqual([]);
  });

  it("trusts the one sign of life of a store of 0.4.0 for 30 days", async () => {
    const old = await wrote(new BackedUpStore({ backupsKept: 1 }));
    const store = await wrote(await old.restored());
    await old.after(hour);
    for (const { name, line } of old.target.objects("home"))
      if (line === old.clusterId) old.target.files.delete(name);
    await store.after(29 * day, 1);
    expect(namesOf(old)).toHaveLength(2);
    await store.after(day, 1);
    expect(namesOf(old)).toEqual([]);
  });
});
