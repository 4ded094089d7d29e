import { describe, expect, it } from "vitest";
import { named } from "../format/backup-name.ts";
import { BackedUpStore, wrote } from "../testing/backed-up-store.ts";
import { NoBackupError, restorePlans } from "./choose-backup.ts";
import { recordChoice } from "./line-records.ts";
import { readCatalog } from "./stored-line.ts";

const hour = 3_600_000;
const year = 365 * 24 * hour;
const ambiguous = "has backups of more than one store";

/** Takes backups of 0.3.0 as `CLUSTER:REVISION`, oldest first, and returns the one to restore. */
async function latestOf(names: string, cluster = ""): Promise<string> {
  const listed = names.split(" ").map((name, atMs) => {
    const [clusterId = "", revision] = name.split(":");
    const rest = { author: `${atMs}`.repeat(8), authRevision: 0, isEncrypted: false };
    return named(
      { atMs, line: clusterId, revision: Number(revision), ...rest },
      { kind: "backup" },
    );
  });
  const catalog = await readCatalog({ list: async () => listed });
  const [plan] = restorePlans(catalog, { shown: "there", cluster, until: undefined, nowMs: 0 });
  return `${plan?.backup.line}:${plan?.backup.revision}`;
}

describe("the latest of the backups that have no origin", () => {
  it("is the newest of a cluster, or of the cluster that was restored from it", async () => {
    expect(await latestOf("a:1 a:5")).toBe("a:5");
    expect(await latestOf("a:1 a:5 b:1000000005")).toBe("b:1000000005");
  });

  it.each([
    { name: "two clusters", backups: "a:1 b:7" },
    { name: "a cluster that was wiped and has the same id", backups: "a:900 a:2" },
    { name: "a restored copy beside its running original", backups: "a:1 b:1000000001 a:2" },
  ])("is not guessed for $name", async ({ backups }) => {
    await expect(latestOf(backups)).rejects.toThrow(`there ${ambiguous}`);
  });

  it("suggests --cluster only if that tells the stores apart", async () => {
    await expect(latestOf("a:1 b:1000000001 a:2")).rejects.toThrow(
      /choose with --cluster a .*revision 2\), or --cluster b .*revision 1000000001\)\. .* To record/,
    );
    await expect(latestOf("a:900 b:7 a:2")).rejects.toThrow(/same id; see .* append the name/);
  });

  it("can be chosen by cluster, and an unknown cluster is not an empty target", async () => {
    expect(await latestOf("ab:1 ab:2 cd:7", "a")).toBe("ab:2");
    const error = await latestOf("ab:1", "x").catch((thrown) => thrown);
    expect(error.message).toContain("there has no backup of the store x");
    expect(error).not.toBeInstanceOf(NoBackupError);
  });
});

const isForked = ({ scheduler }: BackedUpStore) => scheduler.report().conflict?.isFork;
const choose = ({ target, clusterId }: BackedUpStore) =>
  recordChoice(target.open(), { cluster: clusterId, nowMs: 0 });
const latestId = async (store: BackedUpStore) => (await store.load()).backup.line;

describe("a restored store", () => {
  it("takes the place of its parent, whatever the clocks say", async () => {
    const parent = await wrote(new BackedUpStore());
    parent.target.skewMs = -hour;
    const child = await wrote(await parent.restored());
    expect(await latestId(child)).toBe(child.clusterId);
    expect(child.lines.join()).not.toContain("--cluster");
  });

  it("takes the place of a parent that it has only in part, which can still be restored", async () => {
    const parent = await wrote(await wrote(await wrote(new BackedUpStore())));
    const child = await wrote(await parent.restored({ until: { kind: "revision", revision: 1 } }));
    expect(await latestId(child)).toBe(child.clusterId);
    expect((await child.load({ until: { kind: "revision", revision: 3 } })).revision).toBe(3);
  });

  it("names the oldest backup of all if asked for an earlier time", async () => {
    const lost = await wrote(await wrote(new BackedUpStore()));
    const { atMs } = lost.target.objects("backup")[0]!;
    await wrote(new BackedUpStore({}, { target: lost.target }));
    const child = await wrote(await lost.restored({ cluster: lost.clusterId }));
    await expect(child.load({ until: { kind: "time", atMs: atMs - 1 } })).rejects.toThrow(
      `is of ${new Date(atMs).toISOString()}`,
    );
  });

  it("is not the latest, and deletes nothing of a parent, if that has written since", async () => {
    const production = await wrote(new BackedUpStore({ backupsKept: 1 }));
    const drill = await production.restored();
    await wrote(production);
    await wrote(drill);
    await drill.after(3 * hour, 1);
    await expect(drill.load()).rejects.toThrow(ambiguous);
    expect(drill.lines.filter((line) => line.includes(ambiguous))).toEqual([
      expect.stringMatching(/with 1 write of its own, or .* with 1 write of its own/),
    ]);
    expect((await drill.load({ cluster: production.clusterId })).revision).toBe(2);

    const successor = await wrote(await drill.restored({ cluster: production.clusterId }));
    expect(await latestId(successor)).toBe(successor.clusterId);
  });

  it("is the latest while its parent is idle, which then says so", async () => {
    const production = await wrote(new BackedUpStore());
    const drill = await wrote(await production.restored());
    await production.after(hour);
    expect(await latestId(drill)).toBe(drill.clusterId);
    expect([production, drill].map(isForked)).toEqual([false, undefined]);
  });

  it("and its parent both report a fork by themselves, until one is chosen", async () => {
    const old = await wrote(new BackedUpStore());
    const next = await wrote(await old.restored());
    const bothAfter = async (ms: number) => {
      await old.after(ms);
      await next.after(0);
      return [old, next].map(isForked);
    };
    old.put();
    await bothAfter(5_000);
    expect(await bothAfter(60_000)).toEqual([true, true]);
    await choose(next);
    expect(await bothAfter(60_000)).toEqual([false, undefined]);
    await choose(old);
    expect(await bothAfter(60_000)).toEqual([undefined, false]);
  });

  it("can be rejected although it has all writes, and competes if it writes again", async () => {
    const production = await wrote(new BackedUpStore());
    const drill = await wrote(await (await wrote(await production.restored())).restored());
    await choose(production);
    expect(await latestId(drill)).toBe(production.clusterId);
    await expect(latestId(await wrote(drill))).rejects.toThrow(ambiguous);
  });

  const key = Buffer.from("login");
  it.each([
    {
      change: "a key with a lease",
      competes: false,
      make: (store: BackedUpStore) => store.put("worker", "", 1),
    },
    ...[
      { change: "_coordination/bullmq/mails/history/3", competes: false },
      { change: "_coordination/jobs/mails/job/history/3", competes: true },
      { change: "orders/history/3", competes: true },
    ].map((one) => ({ ...one, make: (store: BackedUpStore) => store.put(one.change) })),
    {
      change: "expiry",
      competes: false,
      make: (store: BackedUpStore) => store.apply(store.machine.expiredAt(store.target.nowMs)!),
    },
    {
      change: "a deleted key with a TTL",
      competes: true,
      make: (store: BackedUpStore) =>
        store.apply({ kind: "deleteRange", key, rangeEnd: undefined }),
    },
    {
      change: "a lease on a stored key",
      competes: true,
      make: (store: BackedUpStore) => store.put("key", "", 1),
    },
    {
      change: "a new role",
      competes: true,
      make: (store: BackedUpStore) => store.addRole("reader"),
    },
  ])("competes with a parent that has only $change: $competes", async ({ competes, make }) => {
    const old = new BackedUpStore();
    old.apply({ kind: "leaseGrant", id: 1, ttlMs: hour, session: false });
    old.apply({ kind: "put", key, value: key, ttlMs: 500, lease: 0 });
    await wrote(await (await wrote(old)).restored());
    make(old);
    await old.stop();
    expect([old.target.objects("piece").length, isForked(old)]).toEqual([1, competes]);
  });

  it.each([0, 1])(
    "has the writes that its parent uploads meanwhile, after %i pieces",
    async (pieces) => {
      const old = await wrote(new BackedUpStore());
      if (pieces > 0) await wrote(old);
      old.put();
      old.target.onRead = () => old.stop();
      expect((await old.load()).revision).toBe(2 + pieces);
    },
  );

  it("does not take over if it is first started after its parent has expired", async () => {
    const parent = await wrote(new BackedUpStore({ backupsKept: 1 }));
    const [forgotten, store] = [await parent.restored(), await wrote(await parent.restored())];
    await store.after(24 * hour);
    await forgotten.backUp();
    expect(await latestId(store)).toBe(store.clusterId);
    expect(isForked(await wrote(forgotten))).toBe(true);
  });

  it("still competes for writes that have expired in its parent's own line", async () => {
    const parent = await wrote(new BackedUpStore({ backupsKept: 1 }));
    const stale = await parent.restored();
    const idle = await (await wrote(parent)).restored();
    idle.target.nowMs += hour;
    await idle.backUp();
    await idle.after(24 * hour);
    await expect(latestId(await wrote(stale))).rejects.toThrow(ambiguous);
  });

  it("takes the place of a chosen parent whose last writes have expired", async () => {
    const parent = await wrote(await wrote(new BackedUpStore()));
    await wrote(await parent.restored());
    parent.target.files.delete(parent.target.objects("piece")[0]!.name);
    await choose(parent);
    const store = await wrote(await parent.restored());
    expect(await latestId(store)).toBe(store.clusterId);
  });

  it("is skipped only on request if its full backup is missing", async () => {
    const store = await wrote(await wrote(await (await wrote(new BackedUpStore())).restored()));
    store.target.files.delete(store.target.objects("backup")[1]!.name);
    await expect(store.load()).rejects.toThrow("is missing: add --skip-damaged");
    expect((await store.load({ skipDamaged: true })).revision).toBe(1);
    expect(store.lines.at(-1)).toContain("has no backup");
  });

  it.each(["a repair", "a file"])(
    "warns that it replaces the backups if it comes from %s",
    async (source) => {
      const { target, clusterId } = await wrote(new BackedUpStore());
      const origin = { restoredAtMs: 0, parent: source === "a repair" ? clusterId : undefined };
      const store = await wrote(new BackedUpStore({}, { target, origin }));
      expect(store.lines[0]).toContain(
        `To get the other writes, restore with --cluster ${clusterId}`,
      );
      expect(await latestId(store)).toBe(store.clusterId);
    },
  );

  it("is pointed out if it has no backup, or if it only went back", async () => {
    const parent = await wrote(await wrote(new BackedUpStore()));
    await (await parent.restored({ until: { kind: "revision", revision: 1 } })).backUp();
    await parent.load();
    expect(parent.lines.at(-1)).toContain("went back to an earlier state");
    parent.target.files.delete(parent.target.objects("backup")[1]!.name);
    await parent.load();
    expect(parent.lines.at(-1)).toContain("came after this one, but has no backup");
  });

  it.each([
    { revision: 2, says: /has no revision 2; choose one from \d{16} to \d{16}, or 1 to 1$/ },
    { revision: 1_798_761_600, says: "If you mean a time, write 2027-01-01T00:00:00.000Z" },
    { revision: 1_798_761_600_000, says: "If you mean a time, write 2027-01-01T00:00:00.000Z" },
  ])("refuses $revision, which was never a revision", async ({ revision, says }) => {
    const child = await wrote(await (await wrote(new BackedUpStore())).restored());
    await expect(child.load({ until: { kind: "revision", revision } })).rejects.toThrow(says);
  });
});

describe("a directory that was set back", () => {
  it.each([10_000, 0])(
    "starts a line, also in the same place, with a lag of %i",
    async (backupLagMs) => {
      const store = await wrote(new BackedUpStore({ backupLagMs }));
      const earlier = Object.assign(await store.copied(), { place: store.place });
      await wrote(store);
      earlier.put("other");
      await earlier.backUp();
      expect(earlier.lines[0]).toContain(`restore with --cluster ${store.clusterId}_00000000`);
      earlier.start();
      await earlier.backUp();
      expect(store.target.objects("home")).toHaveLength(2);
      const sizeOf = async (options: object) => (await store.load(options)).machine.bytes;
      expect(await sizeOf({ cluster: store.clusterId })).toBe(earlier.machine.bytes);
      expect(await sizeOf({ cluster: `${store.clusterId}_00000000` })).toBe(store.machine.bytes);
      expect(await sizeOf({ until: { kind: "revision", revision: 2 } })).toBe(
        earlier.machine.bytes,
      );
      expect(store.lines.at(-1)).toContain("has a different revision 2");
    },
  );
});

describe("a copied directory", () => {
  it("never writes to the original's line", async () => {
    const store = await wrote(new BackedUpStore());
    expect(await latestId(await wrote(await store.copied()))).toMatch(`${store.clusterId}_`);
    expect(store.target.objects("piece")).toEqual([]);
  });

  it("of a rejected store does not overrule the choice", async () => {
    const store = await wrote(new BackedUpStore());
    const rejected = await wrote(await store.restored());
    await choose(await wrote(store));
    await (await rejected.copied()).backUp();
    expect(await latestId(store)).toBe(store.clusterId);
  });

  it("starts a line if it has overtaken the backups with other writes", async () => {
    const store = await wrote(new BackedUpStore());
    const earlier = Object.assign(await store.copied(), { place: store.place });
    await wrote(store);
    for (let count = 0; count < 3; count++) earlier.put("offline");
    earlier.start();
    expect(await latestId(await wrote(earlier))).toMatch(`${store.clusterId}_`);
  });
});

describe("a clone of a whole disk", () => {
  it("is not suspected once a store has uploaded more names than it remembers", async () => {
    const store = await wrote(new BackedUpStore({ backupLagMs: 1_000 }));
    for (let count = 0; count < 8_400; count++) await store.after(500, 1);
    await store.backUp();
    expect(store.scheduler.counters.piecesSaved).toBeGreaterThan(4_096);
    expect(store.scheduler.counters.seriesBroken).toBe(0);
  });

  it.each([0, 60_000])("is a fork if the original writes after %i ms", async (waitMs) => {
    const store = await wrote(new BackedUpStore());
    const clone = await wrote(Object.assign(await store.copied(), { place: store.place }));
    store.target.nowMs += waitMs;
    await wrote(store);
    await clone.backUp();
    expect([store, clone].map(isForked)).toEqual([true, true]);
  });
});

describe("a store that was started empty by mistake", () => {
  it.each([false, true])("competes only if it has written: %s", async (writes) => {
    const lost = await wrote(new BackedUpStore());
    const empty = new BackedUpStore({}, { target: lost.target });
    empty.apply({ kind: "leaseGrant", id: 1, ttlMs: hour, session: false });
    empty.put("worker", "", writes ? 0 : 1);
    await empty.backUp();
    if (writes) await expect(latestId(lost)).rejects.toThrow(ambiguous);
    else expect(await latestId(lost)).toBe(lost.clusterId);
  });

  it("does not replace a cluster with the same id", async () => {
    const { target, clusterId } = await wrote(await wrote(new BackedUpStore()));
    const wiped = Object.assign(new BackedUpStore({}, { target, clusterId }), {
      author: "cccccccc",
    });
    wiped.start();
    await expect(latestId(await wrote(wiped))).rejects.toThrow(ambiguous);
  });
});

describe("the backups of 0.4.0", () => {
  it.each([false, true])(
    "follow their origins, and compete if the parent wrote: %s",
    async (writes) => {
      const parent = await wrote(new BackedUpStore());
      const child = await wrote(await parent.restored());
      if (writes) await wrote(parent);
      const { files } = parent.target;
      for (const name of files.keys()) if (/home$|continues$/.test(name)) files.delete(name);
      for (const _ of ["before the upgrade", "after it"]) {
        expect(await latestId(child).catch(String)).toMatch(
          writes ? ambiguous : new RegExp(`^${child.clusterId}`),
        );
        child.start();
        await wrote(child);
      }
      await choose(parent);
      expect(await latestId(child)).toBe(parent.clusterId);
    },
  );
});

describe.each([year, -year])("a clock that was once off by %i ms", (skewMs) => {
  it("costs no daily backup, and leaves no doubt about the latest", async () => {
    const store = await wrote(new BackedUpStore({ backupDaysKept: 4 }));
    store.target.skewMs = skewMs;
    await store.after(0, 1);
    store.target.skewMs = 0;
    for (const hours of [24, 24, 1, 1, 1]) await store.after(hours * hour, 1);
    await store.backUp();
    expect(store.target.revisions).toEqual([1, 2, 3, 6, 7]);
    expect((await store.load()).revision).toBe(7);
    const child = await wrote(await store.restored());
    expect(await latestId(child)).toBe(child.clusterId);
  });
});
