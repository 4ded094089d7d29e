import { expect, it, vi } from "vitest";
import { EtcdNode } from "../../src/etcd/etcd-node.ts";
import { KV } from "../../src/wire/proto/etcd.ts";
import { PagedMachine } from "../kv/paged-machine.ts";
import { Bed } from "./bed.ts";

const all = { key: Buffer.from("a"), rangeEnd: Buffer.from("z") };
const deletion = { ...all, prevKv: true };
const inTxn = (request: object) => (bed: Bed) =>
  bed.ask(KV.method.txn, { success: [{ request } as never] });

/** Returns the size and first byte of every value in a response. */
function valuesIn(part: unknown): number[][] {
  if (part instanceof Uint8Array) return part.length > 1 ? [[part.length, part[0]!]] : [];
  return typeof part === "object" && part !== null ? Object.values(part).flatMap(valuesIn) : [];
}

// A range first tries a response of 4 MiB, which takes five of the values.
it.each<[string, number, (bed: Bed) => Promise<unknown>]>([
  ["a delete", 0, (bed) => bed.ask(KV.method.deleteRange, deletion)],
  ["a delete in a transaction", 0, inTxn({ case: "requestDeleteRange", value: deletion })],
  ["a range in a transaction", 0, inTxn({ case: "requestRange", value: all })],
  ["a sorted range", 5, (bed) => bed.ask(KV.method.range, { ...all, sortTarget: 3, sortOrder: 1 })],
  [
    "a sort of the first keys by value",
    6,
    inTxn({ case: "requestRange", value: { ...all, sortTarget: 4, limit: 6n } }),
  ],
])("%s reads %i large values before it sends its response", async (_, reads, ask) => {
  const paged = new PagedMachine({ cacheBytes: 2 ** 20 });
  const bed = await Bed.start(paged.machine);
  const pairs = [..."abcdef"].map((key) => ({
    key: Buffer.from(key),
    value: Buffer.alloc(900_000, key),
  }));
  for (const pair of pairs) await bed.ask(KV.method.put, pair);
  paged.checkpoint();
  const read = vi.spyOn(paged.machine.paged.pager, "readValue");
  using sending = vi.spyOn(EtcdNode.prototype, "holdingViews");
  expect(valuesIn(await ask(bed))).toEqual(valuesIn(pairs));
  const [sentAt] = sending.mock.invocationCallOrder;
  expect(read.mock.invocationCallOrder.filter((at) => at < sentAt!)).toHaveLength(reads);
});
