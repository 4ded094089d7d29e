import { beforeEach, describe, expect, it, vi } from "vitest";
import { Bed } from "../../../test/etcd/bed.ts";
import { plain } from "../../../test/etcd/comparable.ts";
import { resolved } from "../../member/node/driver/testing/outcome.ts";
import { Slab } from "../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../wire/codec/write-marks.ts";
import {
  Cluster,
  KV,
  Maintenance,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
} from "../../wire/proto/etcd.ts";

const { put, range, deleteRange, txn, compact } = KV.method;
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const [a, b] = [bytes("a"), bytes("b")];
const toLast = bytes("\0");

/** The expected values are the responses of etcd 3.4.23 to the same requests. */
describe("the etcd KV service", () => {
  let bed: Bed;
  const told = async (...asked: Parameters<Bed["ask"]>) => plain(await bed.ask(...asked));

  beforeEach(async () => {
    bed = await Bed.start();
  });

  it("starts at revision 1 and gives the first write revision 2", async () => {
    expect(await told(range, { key: a })).toMatchObject({ answer: { header: { revision: "1" } } });
    expect(await told(put, { key: a })).toMatchObject({ answer: { header: { revision: "2" } } });
  });

  it("returns the previous values of a put and a delete", async () => {
    await bed.ask(put, { key: a, value: b });
    const found = { key: "a", value: "b", createRevision: "2", modRevision: "2", version: "1" };
    const overwritten = await told(put, { key: a, prevKv: true });
    expect(overwritten).toMatchObject({ answer: { prevKv: found } });
    const deleted = await told(deleteRange, { key: toLast, rangeEnd: toLast, prevKv: true });
    const prevKvs = [{ key: "a", value: "", modRevision: "3", version: "2" }];
    expect(deleted).toMatchObject({ answer: { deleted: "1", prevKvs, header: { revision: "4" } } });
  });

  it("lets each range in a transaction see the effects of the operations before it", async () => {
    await bed.ask(put, { key: a, value: a });
    const all = { request: { case: "requestRange", value: { key: a, rangeEnd: toLast } } } as const;
    const success = [
      all,
      { request: { case: "requestPut", value: { key: b } } },
      all,
      { request: { case: "requestDeleteRange", value: { key: a } } },
      all,
    ] as const;
    const { answer } = (await told(txn, { success: [...success] })) as {
      answer: { responses: { response: { value: { kvs?: { key: string }[]; header: object } } }[] };
    };
    const seen = answer.responses.map(({ response: { value } }) => value);
    expect(seen.map(({ kvs }) => kvs?.map(({ key }) => key).join())).toEqual([
      "a",
      undefined,
      "a,b",
      undefined,
      "b",
    ]);
    expect(seen.map(({ header }) => header)).toEqual(
      ["2", "3", "3", "3", "3"].map((revision) => ({ revision })),
    );
  });

  it("returns the same results for ranges in a large transaction as for separate range requests", async () => {
    for (let batch = 0; batch < 25; batch++) {
      const success = Array.from({ length: 100 }, (_, at) => {
        const value = { key: bytes(`k${(at * 25 + batch) % 2_500}`), value: bytes(`${at % 7}`) };
        return { request: { case: "requestPut" as const, value } };
      });
      await bed.ask(txn, { success });
    }
    const all = { key: a, rangeEnd: toLast };
    const ranges = [
      all,
      { ...all, revision: 20n },
      { ...all, limit: 2_100n, sortOrder: RangeRequest_SortOrder.DESCEND },
      { ...all, sortTarget: RangeRequest_SortTarget.VALUE, maxModRevision: 22n },
      { ...all, countOnly: true },
    ];
    const rangesOf = (found: readonly object[]) =>
      found.map((value) => ({ request: { case: "requestRange" as const, value } }));
    const contents = async () => {
      const answers = await Promise.all(ranges.map((request) => bed.ask(range, request)));
      return answers.map((one) => ("answer" in one ? { ...one.answer, header: undefined } : one));
    };
    const before = await contents();
    const removed = { key: bytes("k1"), rangeEnd: bytes("k2"), prevKv: true };
    const operations = [
      ...rangesOf(ranges),
      { request: { case: "requestDeleteRange" as const, value: removed } },
      ...rangesOf(ranges),
      { request: { case: "requestPut" as const, value: { key: a } } },
    ];
    const held = vi.spyOn(bed.running.store, "view");
    const written = await bed.ask(txn, { success: operations });
    expect(held).toHaveBeenCalled();
    if (!("answer" in written)) throw new Error(written.text);
    const seen = written.answer.responses.map(({ response }) => {
      return { ...response.value!, header: undefined };
    });
    expect(seen.slice(0, 5)).toEqual(before);
    expect(seen[5]).toMatchObject({ deleted: 1_111n });
    await bed.ask(deleteRange, { key: a });
    expect(seen.slice(6, 11)).toEqual(await contents());
    const read = await bed.ask(txn, { success: rangesOf(ranges) });
    if (!("answer" in read)) throw new Error(read.text);
    const again = read.answer.responses.map(({ response }) => {
      return { ...response.value!, header: undefined };
    });
    expect(again).toEqual(seen.slice(6, 11));
  });

  it.each([
    { name: "read-only", keys: 4, valueBytes: 600_000, isWriting: false },
    { name: "writing", keys: 4, valueBytes: 600_000, isWriting: true },
    { name: "large writing", keys: 2_500, valueBytes: 1_000, isWriting: true },
  ])("returns ranges beyond 1 MiB in full from a $name transaction", async (sizes) => {
    const { keys, valueBytes, isWriting } = sizes;
    const value = new Uint8Array(valueBytes);
    for (let at = 0; at < keys; at++) await bed.ask(put, { key: bytes(`k${at}`), value });
    const all = { key: bytes("k"), rangeEnd: toLast };
    const reads = [all, { ...all, revision: BigInt(keys) }, { key: bytes("k0") }].map((value) => {
      return { request: { case: "requestRange" as const, value } };
    });
    const write = { request: { case: "requestPut" as const, value: { key: a } } };
    const result = await bed.ask(txn, { success: isWriting ? [...reads, write] : reads });
    if (!("answer" in result)) throw new Error(result.text);
    const returned = result.answer.responses.flatMap(({ response }) => {
      if (response.case !== "responseRange") return [];
      const { kvs, more } = response.value;
      return { whole: kvs.filter((pair) => pair.value.length === valueBytes).length, more };
    });
    expect(returned).toEqual([keys, keys - 1, 1].map((whole) => ({ whole, more: false })));
  });

  it("applies the limit before sorting if a request has a sort target but no sort order", async () => {
    for (const key of ["a", "b", "c"]) await bed.ask(put, { key: bytes(key) });
    await bed.ask(put, { key: a });
    const first = { key: a, rangeEnd: toLast, limit: 1n };
    const sortTarget = RangeRequest_SortTarget.VERSION;
    const keyOf = async (sortOrder: RangeRequest_SortOrder) => {
      const { answer } = (await told(range, { ...first, sortTarget, sortOrder })) as {
        answer: { kvs: { key: string }[] };
      };
      return answer.kvs[0]?.key;
    };
    expect(await keyOf(RangeRequest_SortOrder.NONE)).toBe("b");
    expect(await keyOf(RangeRequest_SortOrder.DESCEND)).toBe("a");
  });

  const oversized = { key: a, value: new Uint8Array(1.5 * 1024 * 1024) };
  const twice = { request: { case: "requestPut", value: { key: a } } } as const;
  const none = { request: { case: undefined } } as const;
  it.each([
    ["key is not provided", put, {}],
    ["key is not provided", range, {}],
    ["key is not provided", deleteRange, {}],
    ["value is provided", put, { key: a, value: a, ignoreValue: true }],
    ["lease is provided", put, { key: a, lease: 1n, ignoreLease: true }],
    ["key not found", put, { key: a, ignoreValue: true }],
    ["key not found", txn, { success: [none] }],
    ["requested lease not found", put, { key: a, lease: 7n }],
    ["requested lease not found", put, { key: a, lease: -7n }],
    ["request is too large", put, oversized],
    ["duplicate key given in txn request", txn, { success: [twice, twice] }],
    ["too many operations in txn request", txn, { success: Array(129).fill(twice) }],
    ["invalid sort option", range, { key: a, sortTarget: 9 }],
    ["mvcc: required revision is a future revision", range, { key: a, revision: 9n }],
    ["mvcc: required revision is a future revision", compact, { revision: 9n }],
  ] as const)("rejects an invalid request with the error: %s", async (text, method, request) => {
    expect(await told(method as typeof put, request)).toMatchObject({
      text: `etcdserver: ${text}`,
    });
  });

  it("rejects reads and compactions of a compacted revision", async () => {
    for (let i = 0; i < 3; i++) await bed.ask(put, { key: a });
    expect(await told(compact, { revision: 3n })).toMatchObject({ answer: {} });
    const compacted = {
      status: "OUT_OF_RANGE",
      text: "etcdserver: mvcc: required revision has been compacted",
    };
    expect(await told(range, { key: a, revision: 2n })).toEqual(compacted);
    expect(await told(compact, { revision: 3n })).toEqual(compacted);
  });

  it("accepts the first compaction of a revision that the store has compacted by itself", async () => {
    for (let i = 0; i < 3; i++) await bed.ask(put, { key: a });
    const { node, clock } = bed.running;
    await resolved(clock, node.write(encodeKvWrite(new Slab(), { kind: "compact", revision: 4 })));
    for (const revision of [3n, 4n]) {
      expect(await told(compact, { revision })).toMatchObject({
        answer: { header: { revision: "4" } },
      });
      expect(await told(compact, { revision })).toMatchObject({ status: "OUT_OF_RANGE" });
    }
  });

  it("reports the member list and the node's status", async () => {
    const member = { ID: "1", name: "node-1", clientURLs: ["http://10.0.0.1:2379"] };
    const members = await told(Cluster.method.memberList, {});
    expect(members).toMatchObject({ answer: { members: [{ ...member, isLearner: false }] } });
    const status = await told(Maintenance.method.status, {});
    expect(status).toMatchObject({ answer: { version: "3.6.11", leader: "1", errors: [] } });
  });
});
