import { describe, expect, it } from "vitest";
import { Bed } from "../../../test/etcd/bed.ts";
import { startCluster } from "../../member/node/driver/testing/start-kv-node.ts";
import { KV, Maintenance } from "../../wire/proto/etcd.ts";

const put = (bed: Bed, key: string, value = "") =>
  bed.ask(KV.method.put, { key: Buffer.from(key), value: Buffer.from(value) });

async function hashOf(bed: Bed, revision = 0n): Promise<unknown> {
  const told = await bed.ask(Maintenance.method.hashKV, { revision });
  return "answer" in told ? told.answer.hash : told.text;
}

describe("the key hash", () => {
  it("is equal on all members and changes with the data", async () => {
    const { nodes } = await startCluster();
    const beds = Bed.ofCluster(nodes);
    for (const bed of beds) await put(bed, "a", "same length");
    await put(beds[0]!, "b", "1");
    await beds[0]!.running.clock.advance(1_000);
    const hashes = await Promise.all(beds.map((bed) => hashOf(bed)));
    expect(new Set(hashes).size).toBe(1);
    await put(beds[0]!, "b", "2");
    expect(await hashOf(beds[0]!)).not.toBe(hashes[0]);
    expect(await hashOf(beds[0]!, 5n)).toBe(hashes[0]);
  });

  it("does not depend on paging or on compacted history", async () => {
    const bed = await Bed.start();
    for (let batch = 0; batch < 11; batch++) {
      const success = Array.from({ length: 100 }, (_, at) => {
        const value = { key: Buffer.from(`${batch * 100 + at}`) };
        return { request: { case: "requestPut" as const, value } };
      });
      await bed.ask(KV.method.txn, { success });
    }
    const hash = await hashOf(bed, 12n);
    await put(bed, "a");
    await bed.ask(KV.method.compact, { revision: 12n });
    expect(await hashOf(bed, 12n)).toBe(hash);
    await bed.ask(KV.method.deleteRange, { key: Buffer.from("999") });
    expect(await hashOf(bed, 12n)).toBe(hash);
    expect(await hashOf(bed)).not.toBe(hash);
    expect(await hashOf(bed, 11n)).toMatch(/has been compacted/);
    expect(await hashOf(bed, 9_999n)).toMatch(/is a future revision/);
    const told = await bed.ask(Maintenance.method.hash, {});
    expect("answer" in told && told.answer.hash).toBe(await hashOf(bed));
  });
});
