import { describe, expect, it } from "vitest";
import { Bed } from "../../../test/etcd/bed.ts";
import { plain } from "../../../test/etcd/comparable.ts";
import { KV, Lease, Watch, type WatchCreateRequest } from "../../wire/proto/etcd.ts";

const key = Buffer.from("a");

/** A client may choose any signed 64-bit number as a lease ID. */
describe.each([-7n, 2n ** 63n - 1n, 2n ** 52n, 12n])("an etcd lease with ID %s", (ID) => {
  const lease = `${ID}`;

  it("can be granted, renewed, inspected and revoked by that ID", async () => {
    const bed = await Bed.start();
    const told = async (...asked: Parameters<Bed["ask"]>) => plain(await bed.ask(...asked));
    const { leaseGrant, leaseLeases, leaseTimeToLive, leaseRevoke } = Lease.method;
    expect(await told(leaseGrant, { ID, TTL: 60n })).toMatchObject({ answer: { ID: lease } });
    expect(await told(leaseGrant, { ID, TTL: 60n })).toMatchObject({
      status: "FAILED_PRECONDITION",
      text: "etcdserver: lease already exists",
    });
    await bed.ask(KV.method.put, { key, lease: ID });
    expect(await told(KV.method.range, { key })).toMatchObject({ answer: { kvs: [{ lease }] } });
    expect(await told(leaseLeases, {})).toMatchObject({ answer: { leases: [{ ID: lease }] } });
    expect(await told(leaseTimeToLive, { ID, keys: true })).toMatchObject({
      answer: { ID: lease, TTL: "60", grantedTTL: "60", keys: ["a"] },
    });
    const renewed: unknown[] = [];
    const renewals = bed.open(Lease.method.leaseKeepAlive, (answer) => renewed.push(plain(answer)));
    renewals.send({ ID });
    await bed.running.clock.advance(50);
    expect(renewed).toMatchObject([{ ID: lease, TTL: "60" }]);

    const seen: unknown[] = [];
    const watch = bed.open(Watch.method.watch, ({ events }) => seen.push(...events.map(plain)));
    const value = { key, startRevision: 2n, prevKv: true } as Partial<WatchCreateRequest>;
    watch.send({ requestUnion: { case: "createRequest", value: value as WatchCreateRequest } });
    expect(await told(leaseRevoke, { ID })).toHaveProperty("answer");
    await bed.running.clock.advance(50);
    expect(seen).toMatchObject([{ kv: { lease } }, { prevKv: { lease } }]);
    expect(await told(KV.method.range, { key, revision: 2n })).toMatchObject({
      answer: { kvs: [{ lease }] },
    });
    expect(await told(leaseTimeToLive, { ID })).toMatchObject({ answer: { TTL: "-1" } });
    expect(await told(leaseRevoke, { ID })).toMatchObject({ status: "NOT_FOUND" });
  });
});
