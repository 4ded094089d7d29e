import { type LogIndex, nodeId } from "@d-engine/core";
import type { CallHeaders } from "@d-engine/rpc";
import { describe, expect, it } from "vitest";
import { received } from "../../../server/src/peers/testing/received-headers.js";
import { FEATURE_LEVEL } from "../kv-node/feature-gate.js";
import {
  identityHeaders,
  type PeerIdentity,
  readIdentity,
  readRemoval,
  recordedHeaders,
  refusePeer,
  removalHeaders,
  removedReason,
} from "./handshake.js";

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
/** A record that is complete up to entry 20. */
const knows = (instanceId: string | undefined) => ({
  lastApplied: 20 as LogIndex,
  instanceOf: () => instanceId,
});
const nobody = knows(undefined);

/** Without the header of that name. */
function without(headers: CallHeaders, name: string): CallHeaders {
  return Object.fromEntries(Object.entries(headers).filter(([key]) => key !== name));
}

describe("readIdentity", () => {
  const said = identityHeaders(peer);

  it("reads back what identityHeaders wrote", () => {
    expect(readIdentity(received(said))).toEqual({ kind: "identity", identity: peer });
  });

  it.each([
    { name: "nothing at all", headers: {} },
    { name: "no cluster id", headers: without(said, keys.cluster) },
    { name: "a short cluster id", headers: { ...said, [keys.cluster]: "ab" } },
    { name: "node id 0", headers: { ...said, [keys.node]: "0" } },
    { name: "a node id past 32 bits", headers: { ...said, [keys.node]: "5e9" } },
    { name: "no instance id", headers: without(said, keys.instance) },
    { name: "no feature level", headers: without(said, keys.level) },
  ])("takes a caller with $name for a stranger (scenario 78)", ({ headers }) => {
    expect(readIdentity(received(headers)).kind).toBe("malformed");
  });
});

describe("recordedHeaders", () => {
  const said = (instanceId: string | undefined) => {
    const headers = recordedHeaders(identityHeaders(peer), peer, knows(instanceId));
    const read = readIdentity(received(headers));
    return read.kind === "identity" ? read.identity.recordedAt : read.reason;
  };

  it("says how far a node has applied that finds itself in the record", () => {
    expect(said(peer.instanceId)).toBe(20);
  });

  it("says nothing for a directory that replaced another, or that nobody has recorded", () => {
    expect(said("3".repeat(32))).toBeUndefined();
    expect(said(undefined)).toBeUndefined();
  });

  it.each(["0", "-1", "x", "1e99", ""])("takes %j for nothing said", (text) => {
    const headers = { ...identityHeaders(peer), [keys.recordedAt]: text };
    expect(readIdentity(received(headers))).toEqual({ kind: "identity", identity: peer });
  });
});

describe("readRemoval", () => {
  const told = removalHeaders(identityHeaders(peer), 7 as LogIndex);
  const read = (headers: CallHeaders, directory = nobody) =>
    readRemoval(received(headers), local, peer.nodeId, directory);

  it("reads by which entry a member says that this node was removed", () => {
    expect(read(told)).toBe(7);
    expect(removedReason(local, 7 as LogIndex)).toMatch(/log entry 7: stop it.*member add/);
  });

  it.each([
    { name: "another cluster", headers: { ...told, [keys.cluster]: "d".repeat(32) } },
    { name: "another node", headers: { ...told, [keys.node]: "3" } },
    { name: "a stranger", headers: without(told, keys.cluster) },
    { name: "who names no entry", headers: { ...told, [keys.removedBy]: "x" } },
    { name: "who says nothing", headers: without(told, keys.removedBy) },
  ])("does not believe $name", ({ headers }) => {
    expect(read(headers)).toBeUndefined();
  });

  it("does not believe a member whose data directory was replaced", () => {
    expect(read(told, knows("3".repeat(32)))).toBeUndefined();
  });
});

describe("refusePeer", () => {
  it("lets a member in whose instance is recorded, and one that nobody has met yet (R13)", () => {
    expect(refusePeer(local, peer, nobody)).toBeUndefined();
    expect(refusePeer(local, peer, knows(peer.instanceId))).toBeUndefined();
  });

  it("scenario 36: refuses another cluster and names what to compare", () => {
    const stranger = { ...peer, clusterId: "d".repeat(32) };
    const reason = refusePeer(local, stranger, nobody);
    expect(reason).toContain("belongs to cluster dddd");
    expect(reason).toContain("initial_cluster and cluster_token");
  });

  it("scenario 35: refuses a node whose data directory was replaced, and names the way out", () => {
    const reason = refusePeer(local, peer, knows("3".repeat(32)));
    expect(reason).toContain("data directory was replaced");
    expect(reason).toContain("member remove 2");
  });

  it("believes a member that was added again, of which only the entries to come tell (R13)", () => {
    const old = knows("3".repeat(32));
    const returned = (recordedAt: number) => ({ ...peer, recordedAt: recordedAt as LogIndex });
    expect(refusePeer(local, returned(21), old)).toBeUndefined();
    // Of equal logs one state follows: then it is not the same cluster's, or it lies.
    expect(refusePeer(local, returned(20), old)).toContain("data directory was replaced");
  });

  it("tells a node that reached itself from two nodes with one id", () => {
    expect(refusePeer(local, local, nobody)).toContain("reached itself");
    const twin = { ...local, instanceId: "9".repeat(32) };
    expect(refusePeer(local, twin, nobody)).toContain("two nodes claim the id 1");
  });
});
