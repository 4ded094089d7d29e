import { describe, expect, it } from "vitest";
import { named } from "../format/backup-name.js";
import { BackedUpStore } from "../testing/backed-up-store.js";
import { NoBackupError, restorePlans } from "./choose-backup.js";
import { readCatalog } from "./stored-store.js";

const hour = 3_600_000;
const year = 365 * 24 * hour;
const ambiguous = "has backups of more than one store";

/** Takes backups of 0.3.0 as `CLUSTER:REVISION`, oldest first, and returns the one to restore. */
async function latestOf(names: string, cluster = ""): Promise<string> {
  const listed = names.split(" ").map((name, atMs) => {
    const [clusterId = "", revision] = name.split(":");
    const rest = { author: `${atMs}`.repeat(8), authRevision: 0, isEncrypted: false };
    return named({ atMs, clusterId, revision: Number(revision), ...rest }, { kind: "backup" });
  });
  const catalog = await readCatalog({ list: async () => listed });
  const [plan] = restorePlans(catalog, { shown: "there", cluster, until: undefined, nowMs: 0 });
  return `${plan?.backup.clusterId}:${plan?.backup.revision}`;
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
      /choose with --cluster a .*revision 2\), or --cluster b .*revision 1000000001\)$/,
    );
    await expect(latestOf("a:900 b:7 a:2")).rejects.toThrow(
      /same cluster id; see .* append the name/,
    );
  });

  it("can be chosen by cluster, and an unknown cluster is not an empty target", async () => {
    expect(await latestOf("ab:1 ab:2 cd:7", "a")).toBe("ab:2");
    const error = await latestOf("ab:1", "x").catch((thrown) => thrown);
    expect(error.message).toContain("there has no backup of cluster x");
    expect(error).not.toBeInstanceOf(NoBackupError);
  });
});

/** Writes a key a second from now, and backs it up. */
async function wrote(store: BackedUpStore): Promise<BackedUpStore> {
  store.target.nowMs += 1_000;
  store.put();
  await store.backUp();
  return store;
}

const latestId = async (store: BackedUpStore) => (await store.load()).backup.clusterId;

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
    const copy = `${drill.clusterId} was restored from ${production.clusterId}, and this store is the copy`;
    expect(drill.lines.filter((line) => line.includes("now needs --cluster"))).toEqual([
      expect.stringContaining(copy),
    ]);
    expect((await drill.load({ cluster: production.clusterId })).revision).toBe(2);

    const successor = await wrote(await drill.restored({ cluster: production.clusterId }));
    expect(await latestId(successor)).toBe(successor.clusterId);
  });

  it.each(["an interval", "its stop"])(
    "is not the latest after %s of an idle parent",
    async (what) => {
      const production = await wrote(new BackedUpStore({ backupsKept: 1 }));
      const drill = await wrote(await production.restored());
      await (what === "its stop" ? production.scheduler.close(60_000) : production.after(hour));
      await drill.after(3 * hour, 1);
      await expect(drill.load()).rejects.toThrow(ambiguous);
      expect((await drill.load({ cluster: production.clusterId })).revision).toBe(1);
      await production.after(hour);
      expect(production.target.objects("alive")).toHaveLength(1);
    },
  );

  it("applies retention to its ancestors, and to no other store", async () => {
    let store = await wrote(new BackedUpStore({ backupDaysKept: 2 }));
    const { target, clusterId: first } = store;
    target.nowMs += 24 * hour;
    const stranger = await wrote(new BackedUpStore({}, { target }));
    const lives: string[] = [];
    for (let count = 0; count < 5; count++) {
      store = await wrote(await store.restored({ cluster: store.clusterId }));
      lives.push(store.clusterId);
    }
    const ids = () => new Set(target.objects("backup").map(({ clusterId }) => clusterId));
    expect(ids()).toEqual(new Set([first, stranger.clusterId, ...lives.slice(-2)]));
    expect(await latestId(store)).toBe(store.clusterId);

    for (let count = 0; count < 2; count++) await store.after(24 * hour, 1);
    const left = [...target.files.keys()].filter((name) => !name.includes(`Z-${store.clusterId}-`));
    expect(left.filter((name) => !name.includes(`Z-${stranger.clusterId}-`))).toEqual([]);
  });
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
