// @group processes
import { existsSync, mkdirSync, renameSync, rmSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, it } from "vitest";
import {
  appendWrites,
  CHECKPOINT_KEYS,
  checkpointFile,
  checkpointSample,
  damageText,
  damageTree,
  flipBit,
  purgedSample,
  putOf,
  SAMPLE_LEASE,
} from "../../../../test/server/repair/checkpoint-samples.ts";
import {
  examine,
  repairAndStart,
  salvagedKeys,
} from "../../../../test/server/repair/follow-remedy.ts";
import {
  type OfflineNode,
  openStorage,
  tryStart,
  withNode,
} from "../../../../test/server/repair/offline-node.ts";
import { appendEntry } from "../../../../test/server/repair/stored-faults.ts";
import {
  batchWith,
  editJson,
  filesIn,
  type Image,
  imageOf,
  withDirectory,
  write,
} from "../../../../test/server/repair/stored-files.ts";
import { repeats } from "../../../../tools/checks/thorough.ts";
import type { WriteCommand } from "../../../wire/codec/write-command.ts";
import { DataRepair } from "./data-repair.ts";
import type { RepairReport } from "./repair-report.ts";
import { rescueDirectory } from "./rescue-directory.ts";

let whole: Image;
let purged: Image;
beforeAll(async () => {
  whole = await checkpointSample();
  purged = purgedSample(whole);
});

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
const without = (...lost: string[]) => CHECKPOINT_KEYS.filter((key) => !lost.includes(key));

/** The sample's keys that a report names. */
function namedKeys({ affected }: RepairReport): string[] {
  return CHECKPOINT_KEYS.filter((key) =>
    affected?.items.some((item) =>
      item.kind === "range"
        ? key >= text(item.from) && (item.to === undefined || key < text(item.to))
        : key === text(item.key),
    ),
  );
}

function toDirectory(path: string): string {
  rmSync(path, { force: true });
  mkdirSync(path);
  return path;
}

/** Damages the page with this text, and the history that could replace it. */
async function losePage(dataDir: string, text: string): Promise<void> {
  await damageTree(dataDir, "events");
  damageText(dataDir, text);
}

const pagesOf = (dataDir: string) => checkpointFile(dataDir, ".pages");

describe("repair of an undamaged directory with a checkpoint", () => {
  it("finds nothing, whatever the dead bytes hold, and removes its own leftovers", () =>
    withDirectory(purged, async (dataDir) => {
      flipBit(pagesOf(dataDir), 0);
      write(join(dataDir, "pages/0000000090.pages"), "a leftover");
      const before = imageOf(dataDir);
      write(join(dataDir, ".scratch/4278190080.pages"), "from a killed repair");
      const report = await examine(dataDir);
      expect(report).toMatchObject({ remedy: "none", checkpoint: { isDamaged: false } });
      expect(imageOf(dataDir)).toEqual(before);
      expect(await tryStart(dataDir)).toEqual(CHECKPOINT_KEYS);
    }));

  it("ignores the checkpoint of a directory that has format 1", () =>
    withDirectory(whole, async (dataDir) => {
      editJson(join(dataDir, "identity.json"), { format: 1 });
      flipBit(checkpointFile(dataDir, ".root"), 20);
      const report = await examine(dataDir);
      expect([report.remedy, report.checkpoint]).toEqual(["none", undefined]);
    }));
});

describe("repair of a damaged checkpoint that the log can replace", () => {
  it.each<{ name: string; what: RegExp; cause: (dataDir: string) => string }>([
    { name: "a page", what: /checksum/, cause: (dataDir) => damageText(dataDir, "value-20.") },
    {
      name: "the root",
      what: /checksum does not match/,
      cause: (dataDir) => flipBit(checkpointFile(dataDir, ".root"), 20),
    },
    {
      name: "a missing page file",
      what: /it is missing/,
      cause: (dataDir) => {
        const file = pagesOf(dataDir);
        rmSync(file);
        return file;
      },
    },
    {
      name: "a short page file",
      what: /it has 600 bytes/,
      cause: (dataDir) => {
        truncateSync(pagesOf(dataDir), 600);
        return pagesOf(dataDir);
      },
    },
    {
      name: "a directory in place of a page file",
      what: /a directory, not a file/,
      cause: (dataDir) => toDirectory(pagesOf(dataDir)),
    },
    {
      name: "a directory in place of the root",
      what: /a directory, not a file/,
      cause: (dataDir) => toDirectory(checkpointFile(dataDir, ".root")),
    },
    {
      name: "a directory in place of a leftover",
      what: /a directory, not a file/,
      cause: (dataDir) => toDirectory(join(dataDir, "pages/0000000090.pages")),
    },
    {
      name: "a file in place of the directory",
      what: /a file, not a directory/,
      cause: (dataDir) => {
        rmSync(join(dataDir, "pages"), { recursive: true });
        write(join(dataDir, "pages"), "");
        return join(dataDir, "pages");
      },
    },
  ])("agrees with a start, and loses nothing: $name", ({ what, cause }) =>
    withDirectory(whole, async (dataDir) => {
      const file = cause(dataDir);
      expect(await tryStart(dataDir)).toMatchObject({
        code: "DATA_CORRUPTION",
        message: expect.stringContaining(`${file} is damaged`),
      });
      const { report, started } = await repairAndStart(dataDir);
      const damages = [{ file, what: expect.stringMatching(what) }];
      expect(report).toMatchObject({ remedy: "mend", lost: undefined, damages });
      expect(report.affected?.isLost).not.toBe(true);
      expect(started).toEqual(CHECKPOINT_KEYS);
    }),
  );
});

describe("repair of a directory that needs its checkpoint", () => {
  it("rewrites a log that is damaged before the checkpoint", () =>
    withDirectory(whole, async (dataDir) => {
      await appendWrites(dataDir, [putOf("z", "later")]);
      const { file, offset } = batchWith(dataDir, "value-20.");
      flipBit(file, offset + 70);
      const { report, started } = await repairAndStart(dataDir);
      expect([report.remedy, started]).toEqual(["mend", [...CHECKPOINT_KEYS, "z"]]);
    }));

  it("salvages it if nothing says whose it is", () =>
    withDirectory(purged, async (dataDir) => {
      for (const name of ["identity.json", ".starts"]) rmSync(join(dataDir, name));
      expect(await examine(dataDir)).toMatchObject({ remedy: "salvage" });
      expect(await salvagedKeys(dataDir)).toBe(CHECKPOINT_KEYS.length);
    }));

  it.each<{ name: string; cause: (dataDir: string) => unknown }>([
    { name: "its root", cause: (dataDir) => rmSync(checkpointFile(dataDir, ".root")) },
    { name: "a bit of an inner page", cause: (dataDir) => damageTree(dataDir, "records", 1) },
    {
      name: "the copy of its root",
      cause: (dataDir) => truncateSync(pagesOf(dataDir), statSync(pagesOf(dataDir)).size - 9),
    },
  ])("loses nothing with $name", ({ cause }) =>
    withDirectory(purged, async (dataDir) => {
      await cause(dataDir);
      expect(await tryStart(dataDir)).toMatchObject({ code: "DATA_CORRUPTION" });
      const { report, started } = await repairAndStart(dataDir);
      expect([report.remedy, started]).toEqual(["mend", CHECKPOINT_KEYS]);
    }),
  );

  it("replaces a lost page file from a purged segment that has not been reused", () =>
    withDirectory(whole, async (dataDir) => {
      const [oldest] = filesIn(dataDir, ".log");
      renameSync(oldest!, oldest!.replace(/log$/, "spare"));
      rmSync(pagesOf(dataDir));
      const { report, started } = await repairAndStart(dataDir);
      expect([report.remedy, started]).toEqual(["mend", CHECKPOINT_KEYS]);
    }));

  it.each([
    { where: "after the last write", more: 1536, remedy: "mend", keys: ["y", "z"] },
    { where: "before the last write", more: 0, remedy: "goBack", keys: ["y"] },
  ])("reads a segment that is cut $where", ({ more, remedy, keys }) =>
    withDirectory(purged, async (dataDir) => {
      for (const key of ["y", "z"]) await appendWrites(dataDir, [putOf(key, `value-${key}.`)]);
      const { file, offset } = batchWith(dataDir, "value-z.");
      truncateSync(file, offset + more);
      const { report, started } = await repairAndStart(dataDir);
      const old = remedy === "mend" ? CHECKPOINT_KEYS : without("leased");
      expect([report.remedy, started]).toEqual([remedy, [...old, ...keys]]);
    }),
  );

  it("takes the keys of a damaged page from the history", () =>
    withDirectory(purged, async (dataDir) => {
      damageText(dataDir, "value-20.");
      const { report, started } = await repairAndStart(dataDir);
      expect([report.affected?.keys, report.affected?.older]).toEqual([0, undefined]);
      expect(started).toEqual(CHECKPOINT_KEYS);
    }));

  it("takes an overwritten inner page from its copy, and reads every page once", () =>
    withDirectory(new Map(), async (dataDir) => {
      await (await openStorage(dataDir, undefined, true)).close();
      const fill = async ({ client, driver }: OfflineNode) => {
        for (let n = 10; n < 50; n++) await client.put(`k${n}`, "v".repeat(900));
        await driver.saveSnapshot();
      };
      await withNode(dataDir, fill, { skipsMaintenance: true });
      rmSync(join(dataDir, "snapshots"), { recursive: true });
      rmSync(filesIn(dataDir, ".log")[0]!);
      await damageTree(dataDir, "records", 60);
      const steps = new Map<string, number>();
      const repair = await DataRepair.openWithProgress(dataDir, (one) =>
        steps.set(one.step, one.done),
      );
      await repair.close();
      const share = steps.get("checking the pages")! / statSync(pagesOf(dataDir)).size;
      expect(Math.round(share)).toBe(1);
      const { report, started } = await repairAndStart(dataDir);
      expect([report.remedy, (started as string[]).length]).toEqual(["mend", 40]);
    }));

  it("names the keys of a damaged page, and keeps all others", () =>
    withDirectory(purged, async (dataDir) => {
      await losePage(dataDir, "value-20.");
      {
        await using repair = await DataRepair.open(dataDir);
        await expect(repair.apply({ acceptDataLoss: false })).rejects.toThrow(/accept the data/);
      }
      const { report, started } = await repairAndStart(dataDir);
      const lost = namedKeys(report);
      expect(lost).toContain("k20");
      expect(lost.length).toBeLessThan(10);
      expect(report).toMatchObject({
        remedy: "goBack",
        lost: undefined,
        affected: { keys: lost.length, items: [{ keys: lost.length }], isLost: true },
        state: { keys: CHECKPOINT_KEYS.length - lost.length },
      });
      expect(started).toEqual(without(...lost));
      expect(existsSync(join(dataDir, ".scratch"))).toBe(false);
      const values = await withNode(dataDir, async ({ store }) =>
        ["k10", "large"].map((key) => text(store.getByString(key)!)),
      );
      expect(values).toEqual(["value-10.", "value-large.".padEnd(100, "x")]);
    }));

  it("names the key of a damaged large value", () =>
    withDirectory(purged, async (dataDir) => {
      damageText(dataDir, "value-large.");
      const { report, started } = await repairAndStart(dataDir);
      expect(report.affected).toMatchObject({ keys: 1, items: [{ kind: "value" }] });
      expect([namedKeys(report), started]).toEqual([["large"], without("large")]);
    }));

  it("drops the keys whose lease is lost, instead of making them permanent", () =>
    withDirectory(purged, async (dataDir) => {
      await damageTree(dataDir, "leases");
      const { report, started } = await repairAndStart(dataDir);
      const items = [{ kind: "lease" }, { kind: "lease" }];
      expect(report.affected).toMatchObject({ keys: 2, items, hasLeaseData: true });
      expect([namedKeys(report), started]).toEqual([["leased", "ttl"], without("leased", "ttl")]);
    }));

  it.each(["events", "deadlines", "leaseKeys"] as const)("loses no key with the tree %s", (tree) =>
    withDirectory(purged, async (dataDir) => {
      await appendWrites(dataDir, [putOf("z", "later"), remove("k11")]);
      await damageTree(dataDir, tree);
      const { report, started } = await repairAndStart(dataDir);
      const hasHistory = tree === "events";
      expect(report.affected).toMatchObject({ keys: 0, hasHistory, hasLeaseData: !hasHistory });
      expect([report.lost, started]).toEqual([undefined, [...without("k11"), "z"]]);
      const due = await withNode(dataDir, async ({ store }) => store.expiredAt(2 ** 40)?.leases);
      expect(due).toHaveLength(2);
    }),
  );

  it("names exactly the keys that a flipped bit loses, wherever it is", async () => {
    const bytes = [...purged].find(([path]) => path.endsWith(".pages"))![1].length;
    for (let offset = 9; offset < bytes; offset += Math.ceil(bytes / repeats(12))) {
      await withDirectory(purged, async (dataDir) => {
        flipBit(pagesOf(dataDir), offset);
        // Nothing refers to the copies at the end of the file.
        if (offset > 0.9 * bytes && (await examine(dataDir)).remedy === "none") return;
        const { report, started } = await repairAndStart(dataDir);
        // The history brings back some keys of a range.
        const lost = namedKeys(report).filter((key) => !(started as string[]).includes(key));
        expect(report.affected?.keys ?? 0, `byte ${offset}`).toBe(lost.length);
        expect(started, `byte ${offset}`).toEqual(without(...lost));
      });
    }
  });

  it("makes a cluster member rejoin, and rescues it only with consent", () =>
    withDirectory(purged, async (dataDir) => {
      const member = { nodeId: 2 as never, address: "b:1", status: "promotable" } as const;
      const change = { kind: "addNode", ...member } as const;
      await appendEntry({ kind: "config", change }, { isCommitted: true })(dataDir);
      damageText(dataDir, "value-large.");
      expect(await examine(dataDir)).toMatchObject({ remedy: "rejoin", affected: { keys: 1 } });
      await expect(rescueDirectory(dataDir)).rejects.toThrow(/1 of its keys are in damaged pages/);
      const rescue = await rescueDirectory(dataDir, { acceptDataLoss: true });
      expect(rescue).toMatchObject({ kind: "rescued", lostKeys: 1 });
      expect(await tryStart(dataDir)).toEqual(without("large"));
    }));
});

const remove = (key: string) => ({ kind: "delete", key: Buffer.from(key) }) as const;

describe("the replay after a damaged page", () => {
  const key = Buffer.from("k20");
  const inPage = (dataDir: string) => losePage(dataDir, "value-20.");
  const inLeases = (dataDir: string) => damageTree(dataDir, "leases");
  const compare = {
    key,
    rangeEnd: undefined,
    target: "version",
    result: "equal",
    number: 0,
    value: key,
  };
  const revoke = { kind: "leaseRevoke", id: SAMPLE_LEASE } as const;

  it.each<{ name: string; damage: (dataDir: string) => unknown; write: object }>([
    {
      name: "a compare-and-swap of a lost key",
      damage: inPage,
      write: { kind: "compareAndSwap", key, expected: undefined, value: key },
    },
    {
      name: "a transaction that compares a lost key",
      damage: inPage,
      write: { kind: "txn", compares: [compare], success: [putOf("guess", "")], failure: [] },
    },
    {
      name: "a put with a lost lease",
      damage: inLeases,
      write: putOf("guess", "", { lease: SAMPLE_LEASE }),
    },
    { name: "the end of a lost lease", damage: inLeases, write: revoke },
    {
      name: "the end of a lease with a lost key",
      damage: (dataDir) => losePage(dataDir, "value-leased."),
      write: revoke,
    },
  ])("stops at $name", ({ damage, write }) =>
    withDirectory(purged, async (dataDir) => {
      const writes = [putOf("y", "before"), write as WriteCommand, putOf("z", "after")];
      const first = await appendWrites(dataDir, writes);
      await damage(dataDir);
      const { report, started } = await repairAndStart(dataDir);
      expect(report.lost).toEqual({ from: first + 1, to: first + 2 });
      expect(started).toEqual([...without(...namedKeys(report), "leased"), "y"]);
    }),
  );

  it("applies a delete of a lost key, but then nothing that compares revisions", () =>
    withDirectory(purged, async (dataDir) => {
      const compares = [{ ...compare, key: Buffer.from("y"), target: "modRevision" }];
      const txn = { kind: "txn", compares, success: [], failure: [putOf("guess", "")] };
      const first = await appendWrites(dataDir, [
        remove("k20"),
        putOf("y", ""),
        txn as WriteCommand,
      ]);
      await inPage(dataDir);
      const { report, started } = await repairAndStart(dataDir);
      expect(report.lost).toEqual({ from: first + 2, to: first + 2 });
      expect(started).toEqual([...without(...namedKeys(report), "leased"), "y"]);
    }));

  it("applies a put that replaces a lost key, and all that reads no lost data", () =>
    withDirectory(purged, async (dataDir) => {
      await appendWrites(dataDir, [putOf("k20", "new"), remove("k33"), revoke]);
      await inPage(dataDir);
      const { report, started } = await repairAndStart(dataDir);
      const lost = namedKeys(report).filter((name) => name !== "k20");
      expect([report.lost, started]).toEqual([undefined, without(...lost, "k33", "leased")]);
    }));
});
