import { Metadata } from "@grpc/grpc-js";
import { EngineError, isEngineError } from "../../../../src/base/errors.ts";
import { identityHeaders, readIdentity } from "../../../../src/member/node/members/handshake.ts";
import { Callers } from "../../../../src/member/server/auth/callers.ts";
import { PeerSecret } from "../../../../src/member/server/security/peer-secret.ts";
import { KvStateMachine } from "../../../../src/store/kv/kv-state-machine.ts";
import type { FuzzTarget } from "../target.ts";

const identity = {
  clusterId: "ab".repeat(16),
  nodeId: 2,
  instanceId: "cd".repeat(16),
  featureLevel: 12,
};
const secret = new PeerSecret("what all members know");
const PROOF = "x-d-engine-proof";
const KEYS = [
  "x-d-engine-cluster-id",
  "x-d-engine-node-id",
  "x-d-engine-instance-id",
  "x-d-engine-feature-level",
  PROOF,
];
const encoder = new TextEncoder();

/** A member's identity headers, one per line. */
const proofTarget: FuzzTarget = {
  name: "identity/proof",
  samples: () => {
    const headers = secret.sign(identityHeaders(identity as never), identity);
    return [encoder.encode(KEYS.map((key) => headers[key]).join("\n"))];
  },
  run: (bytes) => {
    const lines = Buffer.from(bytes).toString("latin1").split("\n");
    const metadata = new Metadata();
    for (const [at, key] of KEYS.entries()) {
      // `Metadata` rejects non-printable characters itself, so replace them.
      metadata.set(key, (lines[at] ?? "").replace(/[^\x20-\x7e]/g, "?"));
    }
    const read = readIdentity(metadata);
    if (read.kind === "malformed") throw new EngineError("INVALID_REQUEST", read.reason);
    const refusal = secret.refuse(metadata, read.identity);
    if (refusal !== undefined) throw new EngineError("PERMISSION_DENIED", refusal);
    const { nodeId, instanceId } = read.identity;
    if (nodeId === identity.nodeId && instanceId === identity.instanceId) return;
    throw new TypeError(`accepted node ${nodeId} of ${instanceId} with another node's proof`);
  },
  isRefusal: (error) =>
    isEngineError(error, "INVALID_REQUEST") || isEngineError(error, "PERMISSION_DENIED"),
};

const forged = [
  ["de1", JSON.stringify(["root", 1, 1, 9e15]), "mac"],
  ["det", JSON.stringify(["root", "1"]), "secret"],
  ["de1", JSON.stringify(["", 0, 0, 9e15]), ""],
  ["det", "null", "x"],
].map(([kind = "", claims = "", mac = ""]) => {
  const encoded = [claims, mac].map((part) => Buffer.from(part).toString("base64url"));
  return `Bearer ${kind}.${encoded.join(".")}`;
});

/** Authorization headers with forged tokens, all of which must be refused. */
const tokenTarget: FuzzTarget = {
  name: "identity/token",
  samples: () => [],
  first: forged.map((header) => encoder.encode(header)),
  run: (bytes) => {
    const { auth } = new KvStateMachine();
    const callers = new Callers({ clusterId: identity.clusterId, nowMs: () => 0 });
    const { user } = callers.ofHeader(Buffer.from(bytes).toString("latin1")).identityIn(auth);
    throw new TypeError(`a forged header was accepted as user "${user}"`);
  },
  isRefusal: (error) =>
    isEngineError(error, "UNAUTHENTICATED") || isEngineError(error, "CLUSTER_UNAVAILABLE"),
};

export const identityTargets: readonly FuzzTarget[] = [proofTarget, tokenTarget];
