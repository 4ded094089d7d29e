import { beforeEach, describe, expect, it } from "vitest";
import { Bed } from "../../../test/etcd/bed.ts";
import { resolved } from "../../member/node/driver/testing/outcome.ts";
import { type Cluster, startCluster } from "../../member/node/driver/testing/start-kv-node.ts";
import { Slab } from "../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../wire/codec/write-marks.ts";
import {
  AlarmRequest_AlarmAction as Action,
  AlarmType,
  AlarmTypeSchema,
  KV,
  Lease,
  Maintenance,
} from "../../wire/proto/etcd.ts";

const { NOSPACE, CORRUPT, NONE } = AlarmType;
const key = Uint8Array.of(1);
const noSpace = "etcdserver: mvcc: database space exceeded";
const corrupt = "etcdserver: corrupt cluster";

describe("an alarm that an operator raises", () => {
  let nodes: Cluster;
  let leader: Bed;
  let followers: readonly Bed[];

  async function alarm(bed: Bed, action: Action, type = NONE, memberID = 0n) {
    const result = await bed.ask(Maintenance.method.alarm, { action, alarm: type, memberID });
    if (!("answer" in result)) return result.text;
    return result.answer.alarms.map(
      (one) => `${one.memberID} ${AlarmTypeSchema.value[one.alarm].name}`,
    );
  }

  /** Makes one call of each kind, and returns the errors of those that fail. */
  async function refusals(bed: Bed) {
    const nestedPut = { success: [{ request: { case: "requestPut" as const, value: { key } } }] };
    const results = {
      put: await bed.ask(KV.method.put, { key }),
      txn: await bed.ask(KV.method.txn, {
        failure: [{ request: { case: "requestTxn", value: nestedPut } }],
      }),
      grant: await bed.ask(Lease.method.leaseGrant, { TTL: 60n }),
      range: await bed.ask(KV.method.range, { key }),
      remove: await bed.ask(KV.method.deleteRange, { key }),
      revoke: await bed.ask(Lease.method.leaseRevoke, { ID: 7n }),
    };
    const failed = Object.entries(results).flatMap(([name, result]) =>
      "text" in result ? [[name, result.text]] : [],
    );
    return Object.fromEntries(failed);
  }

  const page = async (path: string) =>
    (await followers[1]!.request("GET", path, new Uint8Array(0))).text;

  beforeEach(async () => {
    nodes = await startCluster(undefined, { hasSystemState: true });
    const beds = Bed.ofCluster(nodes.nodes);
    leader = beds.find(({ running }) => running === nodes.leader())!;
    followers = beds.filter((bed) => bed !== leader);
    await leader.ask(Lease.method.leaseGrant, { ID: 7n, TTL: 60n });
  });

  it("is listed by all members until it is disarmed, whichever member was called", async () => {
    const [one, other] = followers as [Bed, Bed];
    const highest = 2n ** 64n - 1n;
    expect(await alarm(one, Action.ACTIVATE, NOSPACE, highest)).toEqual([`${highest} NOSPACE`]);
    await alarm(one, Action.ACTIVATE, CORRUPT);
    expect(await alarm(leader, Action.ACTIVATE, CORRUPT)).toEqual(["0 CORRUPT"]);
    expect(await alarm(other, Action.GET)).toEqual(["0 CORRUPT", `${highest} NOSPACE`]);
    expect(await alarm(other, Action.GET, CORRUPT)).toEqual(["0 CORRUPT"]);
    expect(await other.ask(Maintenance.method.status, {})).toMatchObject({
      answer: { errors: ["alarm:CORRUPT ", `memberID:${highest} alarm:NOSPACE `] },
    });
    expect(await alarm(one, Action.ACTIVATE, NONE)).toEqual([]);
    expect(await alarm(one, Action.DEACTIVATE, NOSPACE)).toEqual([]);
    expect(await alarm(one, Action.ACTIVATE, 9 as AlarmType)).toMatch(/unknown alarm/);
    expect(await alarm(one, Action.DEACTIVATE, CORRUPT)).toEqual(["0 CORRUPT"]);
    expect(await alarm(other, Action.GET)).toEqual([`${highest} NOSPACE`]);
  });

  it("stops puts and new leases under any leader if it is NOSPACE", async () => {
    await alarm(leader, Action.ACTIVATE, NOSPACE, 9n);
    const targetID = BigInt(followers[0]!.running.node.identity.nodeId);
    await leader.ask(Maintenance.method.moveLeader, { targetID });
    expect(await refusals(leader)).toEqual({ put: noSpace, txn: noSpace, grant: noSpace });
    expect(await page("/health")).toContain("ALARM NOSPACE");
    expect(await page("/readyz")).toBe("ok\n");
    await alarm(leader, Action.DEACTIVATE, NOSPACE, 9n);
    expect(await leader.ask(KV.method.put, { key })).toHaveProperty("answer");
  });

  it("stops all writes but renewals if it is CORRUPT, also those of d-engine's clients", async () => {
    await alarm(leader, Action.ACTIVATE, CORRUPT);
    const writes = ["put", "txn", "grant", "remove", "revoke"];
    expect(await refusals(leader)).toEqual(Object.fromEntries(writes.map((w) => [w, corrupt])));
    expect(await page("/readyz")).toContain("data_corruption failed: alarm activated: CORRUPT");
    const remove = encodeKvWrite(new Slab(), { kind: "deleteRange", key, rangeEnd: undefined });
    await expect(leader.running.node.write(remove)).rejects.toThrow(/etcdctl alarm disarm/);
    const renew = encodeKvWrite(new Slab(), { kind: "leaseKeepAlive", id: 7 });
    await resolved(nodes.clock, leader.running.node.write(renew));
  });
});
