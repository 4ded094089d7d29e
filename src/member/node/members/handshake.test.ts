import { describe, expect, it } from "vitest";
import { type LogIndex, nodeId } from "../../../base/ids.ts";
import type { CallHeaders } from "../../../wire/rpc/call-types.ts";
import { received } from "../../server/peers/testing/received-headers.ts";
import { FEATURE_LEVEL } from "../kv-node/feature-gate.ts";
import {
  identityHeaders,
  type PeerIdentity,
  readIdentity,
  readRemoval,
  recordedHeaders,
  refusePeer,
  removalHeaders,
  removedReason,
} from "./handshake.ts";

const local: PeerIdentity = {
  clusterId: "c".repeat(32),
  nodeId: nodeId(1),
  instanceId: "1".repeat(32),
  featureLevel: FEATURE_LEVEL,
};
const peer: PeerIdentity = { ...local, nodeId: nodeId(2), instanceId: "2".repeat(32) };
const keys = {
  cluster: "x-d-engine-cluster-id",
  node: "x-d-engine-node-id",
  instance: "x-d-engine-instance-id",
  level: "x-d-engine-feature-level",
  recordedAt: "x-d-engine-recorded-at",
  removedBy: "x-d-engine-removed-by",
};
/** Creates an instance directory that is applied up to entry 20. */
const knows = (instanceId: string | undefined) => ({
  lastApplied: 20 as LogIndex,
  instanceOf: () => instanceId,
});
const noRecords = knows(undefined);

/** Returns the headers without `name`. */
function without(headers: CallHeaders, name: string): CallHeaders {
  return Object.fromEntries(Object.entries(headers).filter(([key]) => key !== name));
}

describe("readIdentity", () => {
  const said = identityHeaders(peer);

  it("reads back what identityHeaders wrote", () => {
    expect(readIdentity(received(said))).toEqual({ kind: "identity", identity: peer });
  });

  it.each([
    { name: "no headers", headers: {} },
    { name: "no cluster ID", headers: without(said, keys.cluster) },
    { name: "a short cluster ID", headers: { ...said, [keys.cluster]: "ab" } },
    { name: "node ID 0", headers: { ...said, [keys.node]: "0" } },
    { name: "a node ID over 32 bits", headers: { ...said, [keys.node]: "5e9" } },
    { name: "no instance ID", headers: without(said, keys.instance) },
    { name: "no feature level", headers: without(said, keys.level) },
  ])("treats an identity with $name as malformed", ({ headers }) => {
    expect(readIdentity(received(headers)).kind).toBe("malformed");
  });
});

describe("recordedHeaders", () => {
  const said = (instanceId: string | undefined) => {
    const headers = recordedHeaders(identityHeaders(peer), peer, knows(instanceId));
    const read = readIdentity(received(headers));
    return read.kind === "identity" ? read.identity.recordedAt : read.reason;
  };

  it("includes the applied index if the node's own instance ID is recorded in the log", () => {
    expect(said(peer.instanceId)).toBe(20);
  });

  it("omits the applied index if the data directory is a replacement or is not recorded", () => {
    expect(said("3".repeat(32))).toBeUndefined();
    expect(said(undefined)).toBeUndefined();
  });

  it.each(["0", "-1", "x", "1e99", ""])("ignores the invalid value %j", (text) => {
    const headers = { ...identityHeaders(peer), [keys.recordedAt]: text };
    expect(readIdentity(received(headers))).toEqual({ kind: "identity", identity: peer });
  });
});

describe("readRemoval", () => {
  const notice = removalHeaders(identityHeaders(peer), 7 as LogIndex);
  const read = (headers: CallHeaders, directory = noRecords) =>
    readRemoval(received(headers), local, peer.nodeId, directory);

  it("returns the index of the entry that removed this node", () => {
    expect(read(notice)).toBe(7);
    expect(removedReason(local, 7 as LogIndex)).toMatch(/log entry 7: stop it.*member add/);
  });

  it.each([
    { name: "another cluster", headers: { ...notice, [keys.cluster]: "d".repeat(32) } },
    { name: "another node", headers: { ...notice, [keys.node]: "3" } },
    { name: "a stranger", headers: without(notice, keys.cluster) },
    { name: "a peer that sends an invalid index", headers: { ...notice, [keys.removedBy]: "x" } },
    { name: "a peer that sends no index", headers: without(notice, keys.removedBy) },
  ])("ignores a removal notice from $name", ({ headers }) => {
    expect(read(headers)).toBeUndefined();
  });

  it("ignores a removal notice from a member whose data directory was replaced", () => {
    expect(read(notice, knows("3".repeat(32)))).toBeUndefined();
  });
});

describe("refusePeer", () => {
  it("accepts a member whether or not its instance ID is recorded yet", () => {
    expect(refusePeer(local, peer, noRecords)).toBeUndefined();
    expect(refusePeer(local, peer, knows(peer.instanceId))).toBeUndefined();
  });

  it("refuses a node from another cluster and names the settings to compare", () => {
    const stranger = { ...peer, clusterId: "d".repeat(32) };
    const reason = refusePeer(local, stranger, noRecords);
    expect(reason).toContain("belongs to cluster dddd");
    expect(reason).toContain("initial_cluster and cluster_token");
  });

  it("refuses a node whose data directory was replaced and explains the fix", () => {
    const reason = refusePeer(local, peer, knows("3".repeat(32)));
    expect(reason).toContain("data directory was replaced");
    expect(reason).toContain("member remove 2");
  });

  it("accepts a re-added member that has applied more of the log", () => {
    const old = knows("3".repeat(32));
    const returned = (recordedAt: number) => ({ ...peer, recordedAt: recordedAt as LogIndex });
    expect(refusePeer(local, returned(21), old)).toBeUndefined();
    // Equal logs produce equal state, so this peer is from another cluster or is lying.
    expect(refusePeer(local, returned(20), old)).toContain("data directory was replaced");
  });

  it("distinguishes a connection to itself from a duplicate node ID", () => {
    expect(refusePeer(local, local, noRecords)).toContain("reached itself");
    const twin = { ...local, instanceId: "9".repeat(32) };
    expect(refusePeer(local, twin, noRecords)).toContain("two nodes claim the id 1");
  });
});
