import { expect, it } from "vitest";
import { wholeBody } from "../../member/node/streams/served-call.ts";
import { runToCompletion } from "../../store/kv/parts.ts";
import { Slab } from "../../wire/codec/slab.ts";
import { etcdAnswer } from "./etcd-pair.ts";
import { encodeKvAnswer } from "./kv-answers.ts";
import { measurePairs, PART_PAIRS } from "./streamed-pairs.ts";

const entries = Array.from({ length: 2 * PART_PAIRS + 1 }, (_, at) => ({
  ...{ key: Buffer.from(`key ${at}`), value: new Uint8Array(at % 100), lease: at % 3 },
  ...{ createRevision: at + 2, modRevision: at + 3, version: 2 },
}));
const header = Uint8Array.of(0x18, 12);

it("streamed pairs have the bytes of a list, even if a lease alias is dropped in between", async () => {
  let alias = -7n;
  const leases = {
    hasNoAliases: false,
    aliasOf: (id: number) => (id === 1 ? alias : BigInt(id)),
    idOf: () => 0,
  };
  const txnOf = (pairs: typeof entries | ReturnType<typeof measured>) => {
    const range = {
      kind: "range",
      entries: pairs,
      more: true,
      count: 9_000,
      revision: 12,
    } as const;
    const deleted = { kind: "deleteRange", deleted: 3, previous: pairs, revision: 12 } as const;
    return { kind: "txn", succeeded: true, revision: 12, answers: [range, deleted] } as const;
  };
  const measured = () => runToCompletion(measurePairs(() => entries, leases));
  const listed = encodeKvAnswer(etcdAnswer(txnOf(entries), leases), header, new Slab());
  const streamed = encodeKvAnswer(txnOf(measured()), header, new Slab());
  alias = 1n;
  expect(listed.rest).toBeUndefined();
  expect(streamed.body.length).toBeLessThan(100);
  expect(Buffer.compare(await wholeBody(streamed), listed.body)).toBe(0);
});

it("yields to the event loop while it measures many pairs", () => {
  const leases = { hasNoAliases: true, aliasOf: BigInt, idOf: () => 0 };
  expect([...measurePairs(() => entries, leases)]).toHaveLength(2);
});
