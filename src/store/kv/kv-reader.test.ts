import { describe, expect, it } from "vitest";
import {
  applyNext,
  bytes,
  del,
  machineWith,
  put,
  scanned,
  text,
} from "../../../test/kv/commands.ts";

const everyByte = Array.from({ length: 256 }, (_, byte) => String.fromCharCode(byte));

describe("KvReader", () => {
  it("gets a value, an empty value, and undefined for a missing key", () => {
    const machine = machineWith(put("a", "1"), put("b", ""));
    expect(machine.get(bytes("a"))).toEqual(bytes("1"));
    expect(machine.get(bytes("b"))).toEqual(bytes(""));
    expect(machine.get(bytes("c"))).toBeUndefined();
  });

  it("gets a key given as a string with one character per byte", () => {
    const machine = machineWith(put("k\xff", "1"));
    expect(machine.getByString("k\xff")).toEqual(bytes("1"));
    expect(machine.getByString("k")).toBeUndefined();
  });

  it("distinguishes keys by their bytes and length, including bytes above 0x7f", () => {
    const machine = machineWith(...everyByte.map((byte) => put(byte, `${byte}!`)));
    for (const byte of everyByte) expect(machine.get(bytes(byte))).toEqual(bytes(`${byte}!`));
    expect(machine.get(bytes("a\0"))).toBeUndefined();
  });

  it("gets several values in request order, including duplicates", () => {
    const machine = machineWith(put("a", "1"), put("b", "2"));
    const values = machine.getMulti([bytes("b"), bytes("x"), bytes("a"), bytes("b")]);
    expect(values).toEqual([bytes("2"), undefined, bytes("1"), bytes("2")]);
    expect(machine.getMulti([])).toEqual([]);
  });

  it("scans in byte order, not locale order", () => {
    const shuffled = [...everyByte].sort((a, b) => text(bytes(a)).localeCompare(text(bytes(b))));
    const machine = machineWith(...shuffled.map((byte) => put(byte, "")));
    const order = machine.scanPrefix(new Uint8Array(0)).entries.map(({ key }) => key[0]);
    expect(order).toEqual(Array.from({ length: 256 }, (_, byte) => byte));
  });

  it("returns the store revision with a scan, not the revision of the keys found", () => {
    const machine = machineWith(put("a/1", "1"), put("b", "2"), del("nothing"));
    expect(machine.scanPrefix(bytes("a/"))).toMatchObject({ revision: 2, more: false });
    expect(machine.scanPrefix(bytes("x"))).toEqual({ entries: [], revision: 2, more: false });
  });

  it("includes the key that equals the prefix in a prefix scan", () => {
    const machine = machineWith(put("a", "1"), put("ab", "2"), put("b", "3"), put("", "0"));
    expect(scanned(machine, "a")).toEqual(["a=1", "ab=2"]);
    expect(scanned(machine, "ab")).toEqual(["ab=2"]);
    expect(scanned(machine, "abc")).toEqual([]);
    expect(scanned(machine)).toEqual(["=0", "a=1", "ab=2", "b=3"]);
  });

  it.each([
    { limit: 0, found: [], more: true },
    { limit: 1, found: ["k1="], more: true },
    { limit: 2, found: ["k1=", "k2="], more: true },
    { limit: 3, found: ["k1=", "k2=", "k3="], more: false },
    { limit: 4, found: ["k1=", "k2=", "k3="], more: false },
  ])("truncates a scan at $limit entries and reports whether there are more", (row) => {
    const machine = machineWith(put("k1", ""), put("k2", ""), put("k3", ""), put("l", ""));
    expect(scanned(machine, "k", row.limit)).toEqual(row.found);
    expect(machine.scanPrefix(bytes("k"), row.limit).more).toBe(row.more);
  });

  it("reads all pages from one consistent snapshot view despite concurrent writes", () => {
    const names = everyByte.flatMap((byte) => [`k${byte}`, `k${byte}\0`]);
    const machine = machineWith(...names.map((name) => put(name, "old")));
    const view = machine.view();
    const found: string[] = [];
    for (let more = true, after: Uint8Array | undefined; more;) {
      const page = view.scanPrefix(bytes("k"), 7, after);
      expect(page.revision).toBe(512);
      for (const { key, value } of page.entries) found.push(`${text(key)}=${text(value)}`);
      ({ more } = page);
      after = page.entries.at(-1)?.key;
      applyNext(machine, put(`k${text(after!)}`, "new"));
      applyNext(machine, put(text(after!), "new"));
      applyNext(machine, del(names.at(-found.length)!));
    }
    expect(found).toEqual(names.map((name) => `${name}=old`));
  });
});

describe("KvView", () => {
  it("stays at the revision and index at which it was taken", () => {
    const machine = machineWith(put("a", "1"), del("x"));
    const view = machine.view();
    const hash = machine.stateHash();
    applyNext(machine, put("a", "2"));
    applyNext(machine, put("b", "3"));
    expect([view.revision, view.lastApplied, view.keys]).toEqual([1, 2, 1]);
    expect(view.getMulti([bytes("a"), bytes("b")])).toEqual([bytes("1"), undefined]);
    expect(view.get(bytes("a"))).toEqual(bytes("1"));
    expect(view.stateHash()).toBe(hash);
    expect(machine.view().stateHash()).toBe(machine.stateHash());
  });

  it("walks records after a given key until the visitor stops", () => {
    const view = machineWith(put("a", "1"), put("b", "2"), put("c", "3"), put("d", "4")).view();
    const visited: unknown[] = [];
    view.walk((key, record) => visited.push([key, record.modRevision, record.lease]) < 2, "a");
    expect(visited).toEqual([
      ["b", 2, 0],
      ["c", 3, 0],
    ]);
  });
});
