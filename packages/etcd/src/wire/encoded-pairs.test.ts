import { Slab } from "@d-engine/codec";
import { expect, it } from "vitest";
import { encodePairs, PART_PAIRS } from "./encoded-pairs.js";
import { etcdAnswer } from "./etcd-pair.js";
import { encodeKvAnswer } from "./kv-answers.js";

it("encoding many key-value pairs incrementally produces the same bytes as encoding them at once", () => {
  const entries = Array.from({ length: 2 * PART_PAIRS + 1 }, (_, at) => ({
    ...{ key: Buffer.from(`key ${at}`), value: new Uint8Array(at % 300), lease: at % 3 },
    ...{ createRevision: at + 2, modRevision: at + 3, version: 2 },
  }));
  const answer = { kind: "range", entries, more: true, count: 9_000, revision: 12 } as const;
  const header = Uint8Array.of(0x18, 12);
  const leases = {
    hasNoAliases: false,
    aliasOf: (id: number) => (id === 1 ? -7n : BigInt(id)),
    idOf: () => 0,
  };
  const parts = encodePairs(0x12, entries, leases);
  let part = parts.next();
  let turns = 0;
  for (; part.done !== true; part = parts.next()) turns++;
  expect(turns).toBe(2);
  const encoded = encodeKvAnswer({ ...answer, entries: part.value }, header, new Slab());
  expect(
    Buffer.compare(encoded, encodeKvAnswer(etcdAnswer(answer, leases), header, new Slab())),
  ).toBe(0);
});
