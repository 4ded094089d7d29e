import { describe, expect, it, vi } from "vitest";
import { applyNext, bytes, cas, del, put } from "../../../../test/kv/commands.ts";
import { PagedMachine } from "../../../../test/kv/paged-machine.ts";
import { EngineError } from "../../../base/errors.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../../wire/codec/write-marks.ts";
import { FINDINGS_MAX } from "./damage-list.ts";
import { PageCheck, type PageDamage } from "./page-check.ts";

const name = (at: number): string => `key/${String(at).padStart(6, "0")}`;

/** Returns a machine that has just started on a checkpoint of `count` keys without history. */
function stored(count: number, valueBytes: number, cacheBytes = 64 * 1024): PagedMachine {
  const paged = new PagedMachine({ cacheBytes });
  for (let at = 0; at < count; at++)
    applyNext(paged.machine, put(name(at), "v".repeat(valueBytes)));
  compact(paged);
  paged.restart();
  return paged;
}

function compact({ machine }: PagedMachine): void {
  applyNext(machine, put("last", ""));
  applyNext(machine, encodeKvWrite(new Slab(), { kind: "compact", revision: machine.revision }));
  while (machine.reclaim());
}

/** Flips a bit where the files hold `text`. */
function damage({ disk }: PagedMachine, text: string): void {
  const file = [...disk.files.values()].find((content) => content.includes(text))!;
  file[file.indexOf(text)]! ^= 1;
}

describe("the cache", () => {
  it("starts with a few reads, and stays within its size", () => {
    const paged = stored(20_000, 100);
    expect(paged.reads).toBeLessThan(5);
    for (let at = 0; at < 20_000; at += 13) paged.machine.get(bytes(name(at)));
    expect(paged.machine.paged.counts.cachedBytes).toBeLessThan(66 * 1024);
    expect(paged.machine.paged.counts.cachedBytes).toBeGreaterThan(50 * 1024);
  });

  it.each([100, 2_000])("keeps the keys in use through a scan (values of %i bytes)", (size) => {
    const paged = stored(5_000, size, 256 * 1024);
    const use = () => {
      for (let at = 0; at < 5_000; at += 500) paged.machine.get(bytes(name(at)));
    };
    use();
    use();
    expect(paged.machine.scanPrefix(bytes("key/")).entries).toHaveLength(5_000);
    const before = paged.reads;
    use();
    expect(paged.reads).toBe(before);
  });

  it("lends up to half of its size to changed pages", () => {
    const paged = stored(5_000, 100);
    for (let at = 0; at < 1_000; at++) applyNext(paged.machine, put(name(at), "w"));
    for (let at = 1_000; at < 5_000; at += 13) paged.machine.get(bytes(name(at)));
    expect(paged.machine.paged.counts.cachedBytes).toBeLessThan(34 * 1024);
    expect(paged.machine.paged.counts.cachedBytes).toBeGreaterThan(24 * 1024);
  });

  it("keeps no objects for evicted leaves in a branch that changes during every checkpoint", () => {
    const paged = stored(3_000, 100);
    for (let at = 0; at < 3_000; at += 30) {
      paged.advance();
      applyNext(paged.machine, put(name(at), "w".repeat(100)));
      while (paged.isWriting) paged.advance();
    }
    const { children } = paged.store.forest.trees.records.root;
    expect(children.length).toBeGreaterThan(50);
    expect(children.filter(Boolean).length).toBeLessThan(20);
  });

  it("forgets the hints to the leaves below an evicted branch", () => {
    const paged = stored(8_000, 100);
    const { machine } = paged;
    const { root, pager } = paged.store.forest.trees.records;
    expect(root.level).toBe(2);
    // Only a search that reads no page leaves a hint.
    machine.getMulti([bytes(name(7)), bytes(name(7))]);
    pager.cache.remove(root);
    root.drop(pager.frames);
    applyNext(machine, put(name(7), "new"));
    expect(machine.get(bytes(name(7)))).toEqual(bytes("new"));
  });

  it("returns values that outlive their page", () => {
    const paged = stored(2_000, 100, 8_192);
    const value = paged.machine.get(bytes(name(0)));
    for (let at = 0; at < 2_000; at++) applyNext(paged.machine, put(name(at), "w".repeat(100)));
    expect(value).toEqual(bytes("v".repeat(100)));
  });

  it("reads no large value to overwrite or delete it", () => {
    const paged = stored(10, 5_000);
    const read = vi.spyOn(paged.disk, "read");
    applyNext(paged.machine, put(name(1), "new"));
    applyNext(paged.machine, del(name(2)));
    expect(read.mock.calls.filter(([, , target]) => target.length === 5_000)).toEqual([]);
  });
});

describe("a checkpoint", () => {
  it("writes keys in order once, and a single change as a few pages", () => {
    const paged = stored(20_000, 100);
    expect(paged.disk.bytes).toBeLessThan(20_000 * 110 * 1.12);
    expect(paged.machine.paged.counts.liveBytes / paged.disk.bytes).toBeGreaterThan(0.99);
    applyNext(paged.machine, put(name(7), "new"));
    paged.checkpoint();
    expect(paged.disk.files.get(paged.disk.last)!.length).toBeLessThan(4 * 4_096);
  });

  it("fills the pages of interleaved runs of keys", () => {
    const paged = new PagedMachine({});
    for (let at = 0; at < 9_000; at++)
      applyNext(paged.machine, put(`${at % 3}/${name(at)}`, "v".repeat(100)));
    paged.checkpoint();
    const lengths: number[] = [];
    const check = new PageCheck(paged.disk, {
      damaged: () => 0,
      intact: ({ length }) => lengths.push(length),
    });
    check.step(paged.store.forest.storedRoots[0]!, "", Number.POSITIVE_INFINITY);
    expect(lengths.reduce((sum, length) => sum + length) / lengths.length).toBeGreaterThan(3_600);
  });

  it("stores a large value once for its key and its events", () => {
    const paged = new PagedMachine({});
    applyNext(paged.machine, put("a", "v".repeat(50_000)));
    applyNext(paged.machine, put("b", "w".repeat(50_000)));
    applyNext(paged.machine, del("b"));
    paged.checkpoint();
    expect(paged.disk.bytes).toBeLessThan(101_000);
  });
});

describe("cleaning", () => {
  it.each([100, 5_000])("frees the space of deleted keys (values of %i bytes)", (size) => {
    const count = 2_000_000 / size;
    const paged = stored(count, size);
    for (let at = 0; at < count; at++) if (at % 10 !== 0) applyNext(paged.machine, del(name(at)));
    compact(paged);
    paged.settle("idle");
    expect(paged.disk.bytes).toBeLessThan(1.8 * paged.machine.bytes);
    expect(paged.machine.scanPrefix(bytes("key/")).entries).toHaveLength(count / 10);
  });

  it("folds small files, and leaves a store without garbage alone", () => {
    const paged = stored(20_000, 100, 1024 * 1024);
    expect(paged.clean("idle")).toBe(false);
    for (let at = 0; at < 40; at++) {
      applyNext(paged.machine, put(name(at * 400), "new"));
      paged.checkpoint();
    }
    expect(paged.disk.files.size).toBe(41);
    paged.settle("busy");
    expect(paged.disk.files.size).toBe(2);
  });

  it("continues without a write once more of a compacted history has been dropped", () => {
    const paged = new PagedMachine({});
    const { machine } = paged;
    for (let at = 0; at < 30_000; at++) applyNext(machine, put(name(at % 100), "v".repeat(100)));
    paged.checkpoint();
    applyNext(machine, encodeKvWrite(new Slab(), { kind: "compact", revision: machine.revision }));
    for (let step = 0; step < 2; step++) machine.reclaim();
    paged.settle();
    expect(paged.disk.bytes).toBeGreaterThan(2_000_000);
    while (machine.reclaim());
    paged.settle();
    expect(paged.disk.bytes).toBeLessThan(50_000);
  });
});

describe("a view", () => {
  function outdated() {
    const paged = stored(2_000, 100, 8_192);
    const view = paged.machine.view();
    for (let at = 0; at < 2_000; at++) applyNext(paged.machine, put(name(at), "new"));
    compact(paged);
    return { paged, view };
  }

  it("is all that delays the deletion of a file, which a checkpoint does not", () => {
    const paged = stored(2_000, 100);
    const [first] = paged.disk.files.keys();
    for (let at = 0; at < 2_000; at++) applyNext(paged.machine, put(name(at), "new"));
    compact(paged);
    while (paged.disk.files.has(first!) && paged.disk.last < 5) {
      while (paged.clean());
      paged.checkpoint();
    }
    expect(paged.disk.files.has(first!)).toBe(false);
  });

  it("of a snapshot keeps its files until the release, and no longer", () => {
    const paged = stored(2_000, 100, 8_192);
    const snapshot = paged.machine.snapshot();
    for (let at = 0; at < 2_000; at++) applyNext(paged.machine, put(name(at), "new"));
    compact(paged);
    paged.settle();
    expect(snapshot.next(Number.POSITIVE_INFINITY).length).toBeGreaterThan(2_000);
    snapshot.release();
    paged.sweep();
    expect(paged.disk.bytes).toBe(paged.machine.paged.counts.fileBytes);
  });

  it("keeps its files while it is in use", () => {
    const { paged, view } = outdated();
    for (let round = 0; round < 30; round++) {
      paged.clean();
      paged.machine.paged.tick();
      paged.checkpoint();
      expect(view.get(bytes(name(round * 60)))).toHaveLength(100);
    }
  });

  it("keeps its files while it is held, and fails without harm once they are gone", () => {
    const { paged, view } = outdated();
    const release = view.hold();
    paged.settle();
    expect(view.get(bytes(name(5)))).toHaveLength(100);
    release();
    paged.settle();
    expect(() => view.get(bytes(name(1_500)))).toThrow(
      expect.objectContaining({ code: "COMPACTED" }),
    );
    expect([paged.failures, paged.machine.get(bytes(name(1_500)))]).toEqual([[], bytes("new")]);
  });
});

describe("damage", () => {
  const corruption = expect.objectContaining({ code: "DATA_CORRUPTION" });

  it("fails a read, a command and every later read, if it is not tolerated", () => {
    const paged = stored(2_000, 100);
    paged.machine.paged.damage.isTolerated = () => false;
    damage(paged, name(1_000));
    expect(() => paged.machine.get(bytes(name(1_000)))).toThrow(/file 1 is damaged at byte \d+/);
    expect(() => applyNext(paged.machine, cas(name(1_000), undefined, "x"))).toThrow(corruption);
    expect(() => paged.machine.get(bytes(name(0)))).toThrow(corruption);
    expect(paged.failures).toEqual([corruption]);
  });

  it("is detected in a large value", () => {
    const paged = stored(1, 5_000);
    damage(paged, "vvvv");
    expect(() => paged.machine.get(bytes(name(0)))).toThrow(corruption);
  });

  it("includes a failed read", () => {
    const paged = stored(2_000, 100);
    vi.spyOn(paged.disk, "read").mockImplementationOnce(() => {
      throw new EngineError("STORAGE_IO_ERROR", "EIO");
    });
    expect(() => paged.machine.get(bytes(name(1)))).toThrow("EIO");
    expect(paged.failures).toEqual([expect.objectContaining({ code: "STORAGE_IO_ERROR" })]);
  });

  it.each([
    { where: "a cached page", size: 100, text: name(1_900) },
    { where: "a large value", size: 2_000, text: "vvvv" },
  ])("is found by a scrub in $where", ({ size, text }) => {
    const paged = stored(2_000, size, 2 ** 24);
    const scrub = () => [...{ [Symbol.iterator]: () => paged.machine.paged.scrub() }];
    expect(scrub().length).toBeGreaterThan(8);
    paged.machine.scanPrefix(bytes("key/"));
    damage(paged, text);
    scrub();
    expect(paged.machine.paged.damage).toMatchObject({ count: 1, first: corruption });
    paged.machine.paged.damage.isTolerated = () => false;
    expect(scrub).toThrow(corruption);
    expect(paged.failures).toHaveLength(1);
  });

  it("is recalled after a restart, but only while the bytes are the same", () => {
    const paged = stored(2_000, 100);
    damage(paged, name(1_000));
    expect(() => paged.machine.get(bytes(name(1_000)))).toThrow(corruption);
    const encoded = paged.machine.paged.damage.encode()!;
    const recalled = (): number => {
      paged.restart();
      paged.machine.paged.damage.recall(encoded);
      return paged.machine.paged.damage.count;
    };
    expect(recalled()).toBe(1);
    damage(paged, name(1_000).replace("k", "j"));
    expect(recalled()).toBe(0);
  });

  it("is forgotten only by a whole scrub that does not meet it", () => {
    const paged = stored(2_000, 100);
    const scrubbed = (): number => {
      for (const pass = paged.machine.paged.scrub(); !pass.next().done;);
      return paged.machine.paged.damage.count;
    };
    damage(paged, name(1_000));
    expect([scrubbed(), scrubbed()]).toEqual([1, 1]);
    damage(paged, name(1_000).replace("k", "j"));
    expect(scrubbed()).toBe(0);
  });

  it("is listed up to a limit", () => {
    const { pager } = stored(1, 1).machine.paged;
    const error = new EngineError("DATA_CORRUPTION", "damaged");
    for (let offset = 0; offset <= FINDINGS_MAX; offset++)
      pager.report({ file: 9, offset, length: 1, crc: 0 }, error);
    expect([pager.damage.count, pager.damage.encode()!.split(" ").length]).toEqual([
      FINDINGS_MAX,
      64,
    ]);
  });

  it("is traced to the keys of its page", () => {
    const paged = stored(2_000, 100);
    damage(paged, name(1_000));
    const found: PageDamage[] = [];
    const check = new PageCheck(paged.disk, { damaged: (one) => found.push(one) });
    check.step(paged.store.forest.storedRoots[0]!, "", Number.POSITIVE_INFINITY);
    const [{ from, to, cells }] = found as [PageDamage];
    const lost = Array.from({ length: 2_000 }, (_, at) => name(at)).filter(
      (key) => key >= from && key < to!,
    );
    expect([found.length, lost.length, lost.includes(name(1_000))]).toEqual([1, cells, true]);
  });
});
