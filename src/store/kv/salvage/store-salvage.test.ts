import { crc32 } from "node:zlib";
import { describe, expect, it } from "vitest";
import type { LogIndex } from "../../../base/ids.ts";
import { KvStore } from "../kv-store.ts";
import { Forest } from "../pages/forest.ts";
import { Pager } from "../pages/pager.ts";
import { recordValue } from "../records/record.ts";
import { TreeRecords } from "../records/tree-records.ts";
import { CheckpointRoot } from "../snapshot/checkpoint-root.ts";
import { CheckpointLosses } from "./checkpoint-losses.ts";
import { findTrees } from "./find-trees.ts";
import { StoreSalvage } from "./store-salvage.ts";
import { StoredRoot } from "./stored-root.ts";
import { ALL_KEYS, type DamagedSource } from "./stored-tree.ts";

/** A store of small pages, whose first file has the keys from `k1000` on. */
class Bed implements DamagedSource {
  readonly crc32 = crc32;
  readonly files = new Map<number, Buffer>();
  readonly store: KvStore;
  root: StoredRoot | undefined;

  constructor(keys = 300) {
    const pager = new Pager({ pageBytes: 256, inlineBytesMax: 32 });
    pager.attach(this);
    this.store = new KvStore({ forest: new Forest(pager) });
    for (let n = 0; n < keys; n++) this.put(`k${1000 + n}`, `first-${n}.`);
    this.checkpoint();
  }

  pathOf = String;
  restoreBranch = () => false;

  read(file: number, offset: number, target: Uint8Array): boolean {
    const bytes = this.files.get(file)?.subarray(offset, offset + target.length);
    return bytes?.copy(target) === target.length;
  }

  put(key: string, value: string | undefined, lease = 0): void {
    if (value === undefined) this.store.remove(key);
    else this.store.set(key, Buffer.from(value), 0, value.length, lease);
    this.store.commit();
  }

  /** Returns the new file. */
  checkpoint(): Buffer {
    const root = new CheckpointRoot(this.store, 1 as LogIndex);
    const flush = this.store.forest.flush(this.files.size + 1);
    const pieces: Buffer[] = [];
    for (let piece = flush.next(); piece; piece = flush.next()) pieces.push(Buffer.from(piece));
    this.files.set(this.files.size + 1, Buffer.concat(pieces));
    flush.commit();
    this.root = new StoredRoot(root.next(Number.POSITIVE_INFINITY));
    return this.files.get(this.files.size)!;
  }

  salvage() {
    const damage = this.root ? new CheckpointLosses() : CheckpointLosses.total();
    if (this.root) Array.from(damage.check(this, this.root));
    const salvage = new StoreSalvage(this, this.root, damage);
    for (const [file, bytes] of [...this.files].reverse()) {
      if (salvage.wants(file)) Array.from(salvage.fill(findTrees(this, file, bytes), file));
    }
    Array.from(salvage.build(this.files.keys()));
    salvage.finish(1 as LogIndex);
    const { losses, forest } = salvage;
    return { losses, forest, values: valuesOf(new TreeRecords(forest.trees.records)) };
  }
}

function valuesOf(records: TreeRecords): Record<string, string> {
  const values: Record<string, string> = {};
  records.walk(ALL_KEYS, (key) => {
    values[key] = Buffer.from(recordValue(records.get(key)!)).toString();
    return true;
  });
  expect(records.count(ALL_KEYS)).toBe(Object.keys(values).length);
  return values;
}

const damage = (file: Buffer, text: string) => file.write("?", file.indexOf(text));

describe("StoreSalvage", () => {
  it("rebuilds a leaf from its older version and the history", () => {
    const bed = new Bed();
    bed.put("k1100", "second");
    bed.put("k1101", undefined);
    bed.put("k1102a", "new");
    const wanted = valuesOf(bed.store.records);
    damage(bed.checkpoint(), "second");
    const { losses, values } = bed.salvage();
    expect([losses.isEmpty, values]).toEqual([true, wanted]);
  });

  it("reports the range as older if the history is damaged too", () => {
    const bed = new Bed();
    const before = valuesOf(bed.store.records);
    bed.put("k1100", "second");
    for (let n = 0; n < 20; n++) bed.put("k1299", before.k1299);
    const file = bed.checkpoint();
    damage(file, "second");
    damage(file, "second");
    const { losses, values } = bed.salvage();
    expect([losses.keys, losses.older.length, values]).toEqual([0, 1, before]);
    const covers = (from: string) => losses.mayHaveKeyIn({ from, to: `${from}\0` });
    expect(["k1050", "k1100", "k1150"].map(covers)).toEqual([false, true, false]);
  });

  it.each(["alone", "with its leaf"])(
    "reports the older value of a key whose large one is lost %s",
    (how) => {
      const bed = new Bed();
      bed.put("k1100", "second".padEnd(50));
      const file = bed.checkpoint();
      damage(file, "second");
      if (how !== "alone") damage(file, "k1100");
      const { losses, values } = bed.salvage();
      expect([values.k1100, losses.older.length]).toEqual(["first-100.", 1]);
    },
  );

  it("brings back no key that may be a released lock", () => {
    const bed = new Bed();
    bed.put("k1100", "held", bed.store.leases.grant(7, 1_000, false).id);
    bed.checkpoint();
    bed.put("k1100", undefined);
    bed.checkpoint().fill(0);
    const { values } = bed.salvage();
    expect([values.k1100, Object.keys(values).length]).toEqual([undefined, 299]);
  });

  it("keeps the leaves below a lost top where they are, whichever file has them", () => {
    const bed = new Bed(4_000);
    bed.put("k3000", "second");
    const wanted = valuesOf(bed.store.records);
    const file = bed.checkpoint();
    const { offset, length } = bed.root!.top("records");
    file.fill(0, offset, offset + length);
    const { losses, values, forest } = bed.salvage();
    expect([losses.isEmpty, values]).toEqual([true, wanted]);
    expect(forest.changedBytes).toBeLessThan(bed.store.bytes);
  });

  it("finds keys and their end times without a root", () => {
    const bed = new Bed();
    for (let n = 0; n < 40; n++) bed.put(`t${n}`, "", bed.store.leases.grantUntil(2 ** 41).id);
    bed.put("k1000", undefined);
    const wanted = valuesOf(bed.store.records);
    bed.checkpoint();
    bed.root = undefined;
    const { losses, values, forest } = bed.salvage();
    expect([values, forest.trees.wallDeadlines.size]).toEqual([wanted, 40]);
    expect(losses.older).toEqual([{ ...ALL_KEYS, keys: 339, revision: 340 }]);
  });
});
