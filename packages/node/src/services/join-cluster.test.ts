import { EngineError, type LogIndex, type NodeId } from "@d-engine/core";
import { cluster, create, type MessageInitShape, toBinary } from "@d-engine/proto";
import { describe, expect, it } from "vitest";
import { received } from "../../../server/src/peers/testing/received-headers.js";
import { MapNode, type SharedState, sharedState } from "../../../server/test/map-node.js";
import { ANONYMOUS } from "../kv-node/caller.js";
import type { PeerProof } from "../members/peer-proof.js";
import { type InstanceRecords, joinCluster, NO_RECORDS } from "./join-cluster.js";

/** A word instead of a proof. */
const secret: PeerProof = {
  sign: (headers) => headers,
  refuse: (headers) => (headers.get("word")[0] === "sesame" ? undefined : "it has another word"),
};

interface Setup {
  readonly shared: SharedState;
  readonly records?: InstanceRecords;
  readonly secret?: PeerProof;
  /** For how long node 2 has said nothing; `undefined`: it is not connected. */
  readonly silentMs?: number;
  readonly asksForUsers?: boolean;
}

/** Asks node 1, which leads, to let node 2 in. */
function joining({ shared, records = NO_RECORDS, secret, silentMs, asksForUsers }: Setup) {
  const node = new MapNode(1, shared);
  if (asksForUsers === true) {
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

/** Who is known under which id. */
class Records implements InstanceRecords {
  readonly known = new Map<NodeId, string>();
  readonly removed = new Map<NodeId, string>();
  /** What speaks against the place of a lost directory. */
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
  it("lets nobody in who does not know what members know", async () => {
    const shared = sharedState(["a:1"]);
    const join = joining({ shared, secret });
    await expect(join({}, "open")).rejects.toMatchObject({ code: "PERMISSION_DENIED" });
    expect(shared.members).toHaveLength(1);
    await join({}, "sesame");
    expect(shared.members).toHaveLength(2);
  });

  it("takes a member in again as a learner, when its new directory names the outdated one", async () => {
    const shared = sharedState(["a:1", "b:1"]);
    const records = new Records();
    records.known.set(2 as NodeId, old);
    const join = joining({ shared, records });
    await expect(join({ instanceId: fresh })).rejects.toMatchObject({ code: "INVALID_REQUEST" });
    await join({ instanceId: fresh, replacesInstanceId: old });
    expect(shared.members.map(({ status }) => status)).toEqual(["active", "promotable"]);
    expect(records.known.get(2 as NodeId)).toBe(fresh);
  });

  it("removes no member that runs, for what has a copy of its data directory", async () => {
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

  it("removes nobody for a caller without the secret, where users are asked for", async () => {
    const shared = sharedState(["a:1", "b:1"]);
    const records = new Records();
    records.known.set(2 as NodeId, old);
    const join = joining({ shared, records, asksForUsers: true });
    const ids = { instanceId: fresh, replacesInstanceId: old };
    await expect(join(ids)).rejects.toMatchObject({ code: "INVALID_REQUEST" });
    expect(shared.members.map(({ status }) => status)).toEqual(["active", "active"]);
  });

  it("tells one of two that join under one id at the same time that it is the member", async () => {
    const shared = sharedState(["a:1"]);
    const records = new Records();
    // The other one's record comes first in the log, and stands.
    records.record = async (id) => {
      records.known.set(id, old);
    };
    const join = joining({ shared, records });
    await expect(join({ instanceId: fresh })).rejects.toMatchObject({
      code: "CLUSTER_UNAVAILABLE",
    });
    await join({ instanceId: old });
  });

  it("removes nobody for a directory that it does not know", async () => {
    const shared = sharedState(["a:1", "b:1"]);
    const records = new Records();
    records.known.set(2 as NodeId, "3".repeat(32));
    const join = joining({ shared, records });
    const ids = { instanceId: fresh, replacesInstanceId: old };
    await expect(join(ids)).rejects.toMatchObject({ code: "INVALID_REQUEST" });
    expect(shared.members.map(({ status }) => status)).toEqual(["active", "active"]);
  });
});

describe("joinCluster for a lost directory", () => {
  const lost = { instanceId: fresh, replacesInstanceId: old, hasLostDirectory: true };

  function cluster(setup: Partial<Setup> = {}, addresses = ["a:1", "b:1"]) {
    const shared = sharedState(addresses);
    const records = new Records();
    records.known.set(2 as NodeId, old);
    const statuses = () => shared.members.map(({ status }) => status);
    return { records, statuses, join: joining({ shared, records, ...setup }) };
  }

  it("gives its place to an empty one, which has asked first", async () => {
    const { join, statuses, records } = cluster();
    await join({ ...lost, onlyAsks: true });
    expect(statuses()).toEqual(["active", "active"]);
    await join(lost);
    expect(statuses()).toEqual(["active", "promotable"]);
    expect(records.known.get(2 as NodeId)).toBe(fresh);
  });

  it("changes nothing while something speaks against it", async () => {
    const { join, statuses, records } = cluster();
    records.objection = new EngineError("QUORUM_AT_RISK", "not now");
    await expect(join({ ...lost, onlyAsks: true })).rejects.toMatchObject({ message: "not now" });
    await expect(join(lost)).rejects.toMatchObject({ code: "QUORUM_AT_RISK" });
    expect(statuses()).toEqual(["active", "active"]);
  });

  it("adds the node that was removed for it when a leader ended in between", async () => {
    const { join, statuses, records } = cluster({}, ["a:1"]);
    records.known.clear();
    records.removed.set(2 as NodeId, old);
    await join(lost);
    expect(statuses()).toEqual(["active", "promotable"]);
  });

  it.each([true, false])(
    "lets it come back from another address than it was added anew with (lost: %s)",
    async (hasLostDirectory) => {
      const { join, statuses, records } = cluster();
      await join(lost);
      records.known.clear();
      await join({ ...lost, hasLostDirectory, address: "c:1" });
      // Its leader may have moved as well: then only this one can call the other.
      expect(records.addresses.get(2 as NodeId)).toBe("c:1");
      expect(statuses()).toEqual(["active", "promotable"]);
      expect(records.known.get(2 as NodeId)).toBe(fresh);
    },
  );

  it("does the same for a node that joined, which does not know its former directory", async () => {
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

  it("does not bring back what an operator has removed", async () => {
    const { join, statuses, records } = cluster({}, ["a:1"]);
    records.known.clear();
    records.removed.set(2 as NodeId, old);
    await expect(join({ ...lost, onlyAsks: true })).rejects.toMatchObject({
      code: "INVALID_REQUEST",
      message: expect.stringContaining("removed from the cluster and not added again"),
    });
    expect(statuses()).toEqual(["active"]);
  });

  it("asks for the secret where users are asked for", async () => {
    const { join, statuses } = cluster({ asksForUsers: true });
    await expect(join({ ...lost, onlyAsks: true })).rejects.toMatchObject({
      code: "INVALID_REQUEST",
      message: expect.stringContaining('"d-engine member replace 2"'),
    });
    await expect(join(lost)).rejects.toMatchObject({ code: "INVALID_REQUEST" });
    expect(statuses()).toEqual(["active", "active"]);
    const trusted = cluster({ asksForUsers: true, secret });
    await trusted.join(lost, "sesame");
    expect(trusted.statuses()).toEqual(["active", "promotable"]);
  });
});
