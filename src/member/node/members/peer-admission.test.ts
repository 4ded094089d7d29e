import { beforeEach, describe, expect, it } from "vitest";
import { type LogIndex, type NodeId, nodeId } from "../../../base/ids.ts";
import { silentLogger } from "../../../base/ports/logger.ts";
import type { KnownStart } from "../../../raft/ports/storage-engine.ts";
import type { CallHeaders } from "../../../wire/rpc/call-types.ts";
import { received } from "../../server/peers/testing/received-headers.ts";
import type { PeerIdentity } from "./handshake.ts";
import { IncarnationTracker } from "./incarnation-tracker.ts";
import { PeerAdmission, type PeerAdmissionOptions } from "./peer-admission.ts";
import type { PeerProof } from "./peer-proof.ts";

const one = nodeId(1);
const two = nodeId(2);
/** The instance recorded for each node. */
let recorded: Map<NodeId, string>;
let removals: Map<string, LogIndex>;
let contacts: PeerIdentity[];
let warned: string[];
beforeEach(() => {
  recorded = new Map();
  removals = new Map();
  contacts = [];
  warned = [];
});

function node(id: NodeId, options: Partial<PeerAdmissionOptions> = {}): PeerAdmission {
  return new PeerAdmission({
    identity: {
      clusterId: "c".repeat(32),
      nodeId: id,
      instanceId: String(id).repeat(32),
      featureLevel: 12,
    },
    directory: {
      lastApplied: 20 as LogIndex,
      instanceOf: (peer) => recorded.get(peer),
      removalOf: (_, instanceId) => removals.get(instanceId),
    },
    onContact: (peer) => contacts.push(peer),
    logger: { ...silentLogger, warn: (line) => warned.push(line) },
    metrics: { peersRefused: 0 },
    ...options,
  });
}

/** A fake proof that compares a plaintext password. */
const knows = (word: string): PeerProof => ({
  sign: (headers, { nodeId: id }) => ({ ...headers, proof: `${word} ${id}` }),
  refuse: (headers, { nodeId: id }) =>
    headers.get("proof")[0] === `${word} ${id}` ? undefined : `node ${id} has another word`,
});

const said = (by: PeerAdmission, more: CallHeaders = {}) =>
  received({ ...by.ownHeaders(), ...more });

describe("PeerAdmission", () => {
  it("admits a member, stores its feature level and reports the contact", () => {
    const admission = node(one);
    expect(admission.featureLevelOf(two)).toBe(0);
    const { identity } = node(two);
    expect(admission.admitCaller(said(node(two)))).toEqual({ peer: identity });
    expect(admission.admitAnswerer(said(node(two)), two, "b:1")).toEqual({ peer: identity });
    expect(admission.featureLevelOf(two)).toBe(12);
    expect(contacts).toEqual([identity, identity]);
  });

  it("refuses a member older than 0.6.0, whichever side calls", () => {
    const admission = node(one);
    const old = said(node(two), { "x-d-engine-feature-level": "11" });
    const refused = { reason: expect.stringMatching(/^node 2 .* upgrade all members to 0.6.0/) };
    expect(admission.admitCaller(old)).toEqual(refused);
    expect(admission.admitAnswerer(old, two, "b:1")).toEqual(refused);
    expect(contacts).toEqual([]);
  });

  it("refuses a response from the wrong node and names the address", () => {
    const metrics = { peersRefused: 0 };
    const answer = node(one, { metrics }).admitAnswerer(said(node(two)), nodeId(3), "b:1");
    expect(answer).toEqual({ reason: "expected node 3 at b:1, but node 2 responded" });
    expect(metrics.peersRefused).toBe(1);
    expect(contacts).toEqual([]);
  });

  it("refuses peers that cannot prove they know the cluster secret", () => {
    const admission = node(one, { secret: knows("sesame") });
    expect(admission.admitCaller(said(node(two, { secret: knows("sesame") })))).toHaveProperty(
      "peer",
    );
    for (const stranger of [node(two), node(two, { secret: knows("open") })]) {
      expect(admission.admitCaller(said(stranger))).toEqual({ reason: "node 2 has another word" });
    }
  });

  it("sends no replayable headers when it refuses an unknown caller", () => {
    const admission = node(one, { secret: knows("sesame") });
    const seen = admission.admitCaller(said(node(two)));
    if (!("reason" in seen)) throw new Error("the peer was admitted");
    expect(admission.refusal(seen).headers).toEqual({});
  });

  it("forgets the unrecorded callers that exceed its capacity, but never forgets a member", () => {
    const admission = node(one);
    recorded.set(two, node(two).identity.instanceId);
    admission.admitCaller(said(node(two)));
    for (let id = 3; id < 2_000; id++) {
      admission.admitCaller(said(node(two), { "x-d-engine-node-id": String(id) }));
    }
    expect([2, 3, 1_999].map((id) => admission.featureLevelOf(nodeId(id)))).toEqual([12, 0, 12]);
  });

  it("logs a refusal only once, until the reason changes or the peer is admitted", () => {
    const admission = node(one);
    const replaced = () => recorded.set(two, "9".repeat(32));
    replaced();
    admission.admitCaller(said(node(two)));
    admission.admitCaller(said(node(two)));
    expect(warned).toEqual([expect.stringContaining("data directory was replaced")]);
    recorded.clear();
    admission.admitCaller(said(node(two)));
    replaced();
    admission.admitCaller(said(node(two)));
    expect(warned).toHaveLength(2);
  });

  it("refuses a removed node's calls with a verifiable removal notice, but accepts its responses", () => {
    const admission = node(one);
    const removed = node(two);
    removals.set(removed.identity.instanceId, 7 as LogIndex);
    const seen = admission.admitCaller(said(removed));
    if (!("reason" in seen)) throw new Error("the peer was admitted");
    expect(seen.removed).toEqual({ peer: removed.identity, by: 7 });
    const refusal = admission.refusal(seen);
    expect(refusal).toMatchObject({ status: "PERMISSION_DENIED", message: seen.reason });
    expect(removed.removalToldBy(one, received(refusal.headers))).toBe(7);
    expect(removed.removalToldBy(nodeId(3), received(refusal.headers))).toBeUndefined();
    expect(admission.admitAnswerer(said(removed), two, "b:1")).toHaveProperty("peer");
  });

  it("refuses calls and responses from a re-added member's former data directory", () => {
    const former = node(two);
    const directory = {
      lastApplied: 20 as LogIndex,
      instanceOf: () => undefined,
      isFormer: (id: NodeId, instanceId: string) =>
        id === two && instanceId === former.identity.instanceId,
    };
    const admission = node(one, { directory });
    const reason = expect.stringContaining("the old instance is still running");
    expect(admission.admitCaller(said(former))).toEqual({ reason });
    expect(admission.admitAnswerer(said(former), two, "b:1")).toEqual({ reason });
    expect(contacts).toEqual([]);
  });

  it("includes a removal notice for a member's former instance when calling that member", () => {
    const told: LogIndex[] = [];
    const former = node(two, { onRemoved: (by) => told.push(by) });
    const directory = {
      lastApplied: 20 as LogIndex,
      instanceOf: () => undefined,
      removalOf: () => 7 as LogIndex,
      formerInstanceOf: () => former.identity.instanceId,
    };
    const admission = node(one, { directory });
    former.admitCaller(received({ ...admission.ownHeaders(nodeId(3)) }));
    expect(told).toEqual([7]);
    const present = { ...former.identity, instanceId: "8".repeat(32) };
    const successor = node(two, { identity: present, onRemoved: (by) => told.push(by) });
    successor.admitCaller(received({ ...admission.ownHeaders(two) }));
    former.admitCaller(received({ ...admission.ownHeaders() }));
    expect(told).toEqual([7]);
  });

  it("notifies a member that its data directory is outdated", () => {
    const records = new Map<NodeId, KnownStart>();
    const startsOf = (count: number, nonce: string) =>
      new IncarnationTracker({
        own: { count, nonce },
        of: (id) => records.get(id),
        remember: (id, start) => records.set(id, start),
      });
    const showing = (count: number, nonce: string) => {
      const starts = startsOf(count, nonce);
      const { identity } = node(two);
      return node(two, { starts, identity: { ...identity, start: starts.own } });
    };
    const admission = node(one, { starts: startsOf(1, "a".repeat(16)) });
    const newest = showing(5, "b".repeat(16));
    expect(admission.admitCaller(said(newest))).toHaveProperty("peer");
    const older = showing(4, "c".repeat(16));
    const seen = admission.admitCaller(said(older));
    if (!("reason" in seen)) throw new Error("the peer was admitted");
    const refusal = received(admission.refusal(seen).headers);
    expect(older.outdatedToldBy(one, refusal)).toBe(true);
    expect(newest.outdatedToldBy(one, refusal)).toBe(false);
    expect(admission.admitAnswerer(said(older), two, "b:1")).toHaveProperty("outdated");
  });
});
