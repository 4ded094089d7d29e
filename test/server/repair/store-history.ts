import { crc32 } from "node:zlib";
import { expect } from "vitest";
import type { RepairReport } from "../../../src/member/server/repair/repair-report.ts";
import { testIdentity } from "../../../src/store/storage/testing/log-session.ts";
import { seededRandom } from "../../../src/store/storage/testing/seeded-random.ts";
import { examine, repairAndStart } from "./follow-remedy.ts";
import { type OfflineNode, openStorage, withNode } from "./offline-node.ts";
import { type Image, imageOf, withDirectory } from "./stored-files.ts";

export type Values = ReadonlyMap<string, string>;

export interface StoreHistory {
  /** The directory after each checkpoint and a few more writes. Purged segments are spares. */
  readonly images: readonly Image[];
  /** The state after each write. No value occurs twice. Those with a TTL end with `!`. */
  readonly states: readonly { index: number; revision: number; values: Values }[];
}

/** Runs a lone node that loads keys, and then changes, checkpoints, cleans and purges at random. */
export function drawHistory(seed: number, checkpoints = 4): Promise<StoreHistory> {
  const below = drawing(seed);
  const values = new Map<string, string>();
  const states = [{ index: 0, revision: 0, values: new Map(values) }];
  const images: Image[] = [];
  const write = async ({ client, store }: OfflineNode, key: string, isDelete: boolean) => {
    const hasTtl = below(8) === 0;
    const value = `<${states.length}>`.padEnd(below(8) === 0 ? 80 : 10, hasTtl ? "!" : ".");
    if (isDelete) await client.delete(key);
    else await client.put(key, value, hasTtl ? { ttlMs: 3_600_000 } : {});
    if (isDelete) values.delete(key);
    else values.set(key, value);
    states.push({ index: store.lastApplied, revision: store.revision, values: new Map(values) });
  };
  const change = async (node: OfflineNode, count: number) => {
    for (let n = 0; n < count; n++) await write(node, `k${140 + below(70)}`, below(4) === 0);
  };
  const options = { pageBytes: 128 << below(2), inlineBytesMax: 32, skipsMaintenance: true };
  return withDirectory(new Map(), async (dataDir) => {
    await (await openStorage(dataDir, testIdentity, true)).close();
    for (let round = 0; round < checkpoints; round++) {
      const run = async (node: OfflineNode) => {
        for (let n = 100; n < 190 && round === 0; n++) await write(node, `k${n}`, false);
        await change(node, 15);
        if (below(3) === 0) await node.client.compact(node.store.revision);
        const steps = below(4) === 0 ? node.store.paged.clean("thorough", 6_000) : undefined;
        while (steps?.next().done === false);
        const { lastIncluded } = await node.driver.saveSnapshot();
        await change(node, 4);
        return lastIncluded.index;
      };
      const covered = await withNode(dataDir, run, options);
      images.push(purged(imageOf(dataDir), covered));
    }
    return { images, states };
  });
}

export function drawing(seed: number): (bound: number) => number {
  const random = seededRandom(seed);
  return (bound) => Math.floor(random.next() * bound);
}

/** Turns the three newest segments up to `covered` into spares, and drops the others. */
function purged(image: Image, covered: number): Image {
  const result = without(image, /^snapshots/);
  const begun = [...image].filter(([path, bytes]) => path.endsWith(".log") && bytes[0] !== 0);
  const old = begun.filter(([, bytes]) => bytes.readUInt32LE(96) <= covered).slice(0, -1);
  for (const [path] of old) result.delete(path);
  for (const [path, bytes] of old.slice(-3)) result.set(path.replace(".log", ".spare"), bytes);
  return result;
}

export function without(image: Image, pattern: RegExp): Map<string, Buffer> {
  return new Map([...image].filter(([path]) => !pattern.test(path)));
}

/** Returns the directory as a release without copies of roots would have written it. */
export function withoutRootCopies(image: Image): Image {
  const result = new Map(image);
  const sizes = new Map<number, number>();
  for (const [path, bytes] of without(image, /(?<!\.pages)$/)) {
    const size = bytes.length - 28 - bytes.readUInt32LE(bytes.length - 12);
    sizes.set(Number(/\d+/.exec(path)), size);
    result.set(path, bytes.subarray(0, size));
  }
  for (const [path, bytes] of without(image, /(?<!\.root)$/)) {
    const root = Buffer.from(bytes);
    for (let at = 8; at < 8 + 12 * root.readUInt32LE(4); at += 12) {
      root.writeUInt32LE(sizes.get(root.readUInt32LE(at)) ?? 0, at + 4);
    }
    root.writeUInt32LE(crc32(root.subarray(4)));
    result.set(path, root);
  }
  return result;
}

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

function readAll(dataDir: string): Promise<Values> {
  return withNode(dataDir, async ({ store }) => {
    const { entries } = store.scanPrefix(new Uint8Array(0));
    return new Map(entries.map(({ key, value }) => [text(key), text(value)]));
  });
}

/** Returns what a start serves, or `undefined` if it reports damage. */
export function served(image: Image): Promise<Values | undefined> {
  return withDirectory(image, readAll).catch((error: unknown) => {
    expect(error).toMatchObject({ code: "DATA_CORRUPTION" });
    return undefined;
  });
}

/** Repairs a directory, and checks that the report names every key that is missing or older. */
export function repaired({ states }: StoreHistory, image: Image, name = "") {
  return withDirectory(image, async (dataDir) => {
    const report = await examine(dataDir);
    if (report.remedy !== "none") await repairAndStart(dataDir);
    const values = await readAll(dataDir);
    if (report.remedy === "none" || report.state === undefined) return { report, values };
    expect((await examine(dataDir)).remedy, name).toBe("none");
    expect(values.size, name).toBe(report.state.keys);
    const last = report.affected?.isRootLost ? Number.POSITIVE_INFINITY : report.state.last.index;
    const past = states.filter(({ index }) => index <= last);
    const wanted = past.at(-1)!.values;
    const wrong = [...new Set([...wanted.keys(), ...values.keys()])].filter(
      (key) => values.get(key) !== wanted.get(key) && !isNamed(report, past, key, values.get(key)),
    );
    expect(wrong, name).toEqual([]);
    return { report, values };
  });
}

function isNamed(
  { affected }: RepairReport,
  past: StoreHistory["states"],
  key: string,
  value?: string,
) {
  if (affected?.isLost !== true) return false;
  const covers = ({ from, to }: { from: Uint8Array; to: Uint8Array | undefined }) =>
    key >= text(from) && (to === undefined || key < text(to));
  const isListed = affected.items.some((one) =>
    "key" in one ? key === text(one.key) : covers(one),
  );
  const older = affected.older?.find(covers);
  if (value === undefined) return isListed || older !== undefined;
  return past.some(
    (state) => older && state.revision >= older.revision && state.values.get(key) === value,
  );
}
