import { describe, expect, it } from "vitest";
import { MapNode, type SharedState, sharedState } from "../../../../test/server/map-node.ts";
import { EngineError } from "../../../base/errors.ts";
import type { LogIndex, NodeId } from "../../../base/ids.ts";
import { cluster, create, type MessageInitShape, toBinary } from "../../../wire/proto/index.ts";
import { received } from "../../server/peers/testing/received-headers.ts";
import { ANONYMOUS } from "../kv-node/caller.ts";
import type { PeerProof } from "../members/peer-proof.ts";
import { type InstanceRecords, joinCluster, NO_RECORDS } from "./join-cluster.ts";

/** A fake cluster secret that checks a plain password. */
const secret: PeerProof = {
  sign: (headers) => headers,
  refuse: (headers) => (headers.get("word")[0] === "sesame" ? undefined : "wrong password"),
};

interface Setup {
  readonly shared: SharedState;
  readonly records?: InstanceRecords;
  readonly secret?: PeerProof;
  /** Time since node 2 last responded, or `undefined` if it is not connected. */
  readonly silentMs?: number;
  readonly authEnabled?: boolean;
}

/** Returns a function that asks the leader, node 1, to admit node 2. */
function joining({ shared, records = NO_RECORDS, secret, silentMs, authEnabled }: Setup) {
  const node = new MapNode(1, shared);
  if (authEnabled === true) {
    Object.defineProperty(node, "auth", { value: { ...node.auth, state: { enabled: true } } });
  }
  const status = node.status();
  if (silentMs !== undefined) {
    const peers = [{ id: 2 as NodeId, matchIndex: 0 as LogIndex, silentMs }];
    node.status = () => ({ ...status, peers });
  }
  const serve = joinCluster(
    node,
    records,
    () => "a:1",
    () => undefined,
    secret,
  );
  return async (ids: MessageInitShape<typeof cluster.JoinRequestSchema> = {}, word = "") => {
    const request = create(cluster.JoinRequestSchema, { nodeId: 2, address: "b:1", ...ids });
    return await serve(toBinary(cluster.JoinRequestSchema, request), {
      path: "",
      caller: ANONYMOUS,
      authority: "",
      headers: received({ word }),
      greet: () => undefined,
      signal: new AbortController().signal,
      timeoutMs: undefined,
    });
  };
}

const [old, fresh] = ["1".repeat(32), "2".repeat(32)];

class Records implements InstanceRecords {
  readonly known = new Map<NodeId, string>();
  readonly removed = new Map<NodeId, string>();
  /** The error, if any, that blocks replacing a lost data directory. */
  objection: EngineError | undefined;

  objectionTo(): EngineError | undefined {
    return this.objection;
  }

  instanceOf(id: NodeId): string | undefined {
    return this.known.get(id);
  }

  removalOf(id: NodeId, instanceId: string): LogIndex | undefined {
    return this.removed.get(id) === instanceId ? (7 as LogIndex) : undefined;
  }

  async record(id: NodeId, instanceId: string): Promise<void> {
    this.known.set(id, instanceId);
  }

  readonly addresses = new Map<NodeId, string>();

  isAt(id: NodeId, address: string): void {
    this.addresses.set(id, address);
  }
}

describe("joinCluster", () => {
  it("rejects a node that does not know the cluster secret", async () => {
    const shared = sharedState(["a:1"]);
    const join = joining({ shared, secret });
    await expect(join({}, "open")).rejects.toMatchObject({ code: "PERMISSION_DENIED" });
    expect(shared.members).toHaveLength(1);
    await join({}, "sesame");
    expect(shared.members).toHaveLength(2);
  });

  it("readmits a member as a learner when its new data directory replaces an outdated one", async () => {
    const shared = sharedState(["a:1", "b:1"]);
    const records = new Records();
    records.known.set(2 as NodeId, old);
    const join = joining({ shared, records });
    await expect(join({ instanceId: fresh })).rejects.toMatchObject({ code: "INVALID_REQUEST" });
    await join({ instanceId: fresh, replacesInstanceId: old });
    expect(shared.members.map(({ status }) => status)).toEqual(["active", "promotable"]);
    expect(records.known.get(2 as NodeId)).toBe(fresh);
  });

  it("does not remove a running member when a node joins with a copy of its data directory", async () => {
    const shared = sharedState(["a:1", "b:1"]);
    const records = new Records();
    records.known.set(2 as NodeId, old);
    const join = joining({ shared, records, silentMs: 100 });
    const ids = { instanceId: fresh, replacesInstanceId: old };
    await expect(join(ids)).rejects.toMatchObject({
      code: "CLUSTER_UNAVAILABLE",
      message: expect.stringContaining("two nodes claim to be node 2"),
    });
    expect(shared.members.map(({ status }) => status)).toEqual(["active", "active"]);
  });

  it("requires the cluster secret to remove a member when authentication is enabled", async () => {
    const shared = sharedState(["a:1", "b:1"]);
    const records = new Records();
    records.known.set(2 as NodeId, old);
    const join = joining({ shared, records, authEnabled: true });
    const ids = { instanceId: fresh, replacesInstanceId: old };
    await expect(join(ids)).rejects.toMatchObject({ code: "INVALID_REQUEST" });
    expect(shared.members.map(({ status }) => status)).toEqual(["active", "active"]);
  });

  it("admits only one of two nodes that join concurrently with the same id", async () => {
    const shared = sharedState(["a:1"]);
    const records = new Records();
    // The other node's record reaches the log first and wins.
    records.record = async (id) => {
      records.known.set(id, old);
    };
    const join = joining({ shared, records });
    await expect(join({ instanceId: fresh })).rejects.toMatchObject({
      code: "CLUSTER_UNAVAILABLE",
    });
    await join({ instanceId: old });
  });

  it("does not remove a member when the joiner claims to replace an unknown directory", async () => {
    const shared = sharedState(["a:1", "b:1"]);
    const records = new Records();
    records.known.set(2 as NodeId, "3".repeat(32));
    const join = joining({ shared, records });
    const ids = { instanceId: fresh, replacesInstanceId: old };
    await expect(join(ids)).rejects.toMatchObject({ code: "INVALID_REQUEST" });
    expect(shared.members.map(({ status }) => status)).toEqual(["active", "active"]);
  });
});

describe("joinCluster after a data directory was lost", () => {
  const lost = { instanceId: fresh, replacesInstanceId: old, hasLostDirectory: true };

  function cluster(setup: Partial<Setup> = {}, addresses = ["a:1", "b:1"]) {
    const shared = sharedState(addresses);
    const records = new Records();
    records.known.set(2 as NodeId, old);
    const statuses = () => shared.members.map(({ status }) => status);
    return { records, statuses, join: joining({ shared, records, ...setup }) };
  }

  it("replaces the member with an empty node after a dry run", async () => {
    const { join, statuses, records } = cluster();
    await join({ ...lost, onlyAsks: true });
    expect(statuses()).toEqual(["active", "active"]);
    await join(lost);
    expect(statuses()).toEqual(["active", "promotable"]);
    expect(records.known.get(2 as NodeId)).toBe(fresh);
  });

  it("changes nothing while the replacement is blocked", async () => {
    const { join, statuses, records } = cluster();
    records.objection = new EngineError("QUORUM_AT_RISK", "not now");
    await expect(join({ ...lost, onlyAsks: true })).rejects.toMatchObject({ message: "not now" });
    await expect(join(lost)).rejects.toMatchObject({ code: "QUORUM_AT_RISK" });
    expect(statuses()).toEqual(["active", "active"]);
  });

  it("adds the node if a previous leader failed after removing the old member", async () => {
    const { join, statuses, records } = cluster({}, ["a:1"]);
    records.known.clear();
    records.removed.set(2 as NodeId, old);
    await join(lost);
    expect(statuses()).toEqual(["active", "promotable"]);
  });

  it.each([true, false])(
    "lets a re-added node rejoin from a different address (lost: %s)",
    async (hasLostDirectory) => {
      const { join, statuses, records } = cluster();
      await join(lost);
      records.known.clear();
      await join({ ...lost, hasLostDirectory, address: "c:1" });
      // The leader may have moved too, in which case only the leader can open the connection.
      expect(records.addresses.get(2 as NodeId)).toBe("c:1");
      expect(statuses()).toEqual(["active", "promotable"]);
      expect(records.known.get(2 as NodeId)).toBe(fresh);
    },
  );

  it("also replaces a non-initial member that does not know its former instance id", async () => {
    const joined = { instanceId: fresh, hasLostDirectory: true };
    const first = cluster({}, ["a:1"]);
    first.records.known.clear();
    await first.join(joined);
    expect(first.statuses()).toEqual(["active", "promotable"]);
    const { join, statuses, records } = cluster();
    records.objection = new EngineError("CLUSTER_UNAVAILABLE", "wait");
    await expect(join(joined)).rejects.toMatchObject({ message: "wait" });
    records.objection = undefined;
    await join(joined);
    expect(statuses()).toEqual(["active", "promotable"]);
    expect(records.known.get(2 as NodeId)).toBe(fresh);
  });

  it("does not readmit a node that an operator removed", async () => {
    const { join, statuses, records } = cluster({}, ["a:1"]);
    records.known.clear();
    records.removed.set(2 as NodeId, old);
    await expect(join({ ...lost, onlyAsks: true })).rejects.toMatchObject({
      code: "INVALID_REQUEST",
      message: expect.stringContaining("removed from the cluster and not added again"),
    });
    expect(statuses()).toEqual(["active"]);
  });

  it("requires the cluster secret when authentication is enabled", async () => {
    const { join, statuses } = cluster({ authEnabled: true });
    await expect(join({ ...lost, onlyAsks: true })).rejects.toMatchObject({
      code: "INVALID_REQUEST",
      message: expect.stringContaining('"d-engine member replace 2"'),
    });
    await expect(join(lost)).rejects.toMatchObject({ code: "INVALID_REQUEST" });
    expect(statuses()).toEqual(["active", "active"]);
    const trusted = cluster({ authEnabled: true, secret });
    await trusted.join(lost, "sesame");
    expect(trusted.statuses()).toEqual(["active", "promotable"]);
  });
});
