import { createHash, randomBytes } from "node:crypto";
import { EngineError } from "../../../base/errors.ts";
import { LOG_ORIGIN, type NodeId, nodeId } from "../../../base/ids.ts";
import type { Member, MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import { expandClusterPattern, isClusterPattern } from "./cluster-pattern.ts";

/** A cluster's initial members, as id → `host:port` reachable by peers and clients. */
export type InitialCluster = Readonly<Record<number, string>>;

export interface BootstrapOptions {
  readonly nodeId: NodeId;
  /** The address of this node. Used only for a single-node cluster. */
  readonly address: string;
  /** All initial members, including this node. Omit for a single-node cluster. */
  readonly initialCluster?: InitialCluster | undefined;
  /** Distinguishes clusters that use the same addresses. */
  readonly clusterToken?: string | undefined;
}

/**
 * Creates the identity of a new data directory (rule: node-identity). Members with the same member
 * list and token derive the same cluster id; a single node gets a random one. After the first
 * start, the stored identity and the log override the configuration.
 *
 * @throws EngineError `INVALID_REQUEST` when this node is not among the initial members
 */
export function bootstrapIdentity(options: BootstrapOptions): NodeIdentity {
  const { initialCluster, clusterToken = "" } = options;
  const members = initialCluster === undefined ? undefined : membersOf(initialCluster);
  if (members !== undefined && !members.some((member) => member.id === options.nodeId)) {
    const ids = members.map((member) => member.id).join(", ");
    throw new EngineError(
      "INVALID_REQUEST",
      `node ${options.nodeId} is not in initial_cluster (${ids}); add it or correct node_id`,
    );
  }
  const lone: Member = { id: options.nodeId, address: options.address, status: "active" };
  // A single node needs no shared cluster id. A random id ensures that, if the node's directory is
  // lost, the new cluster cannot be mistaken for the old one.
  const isAlone = members === undefined || members.length === 1;
  const bootstrap: MembershipConfiguration = {
    logId: LOG_ORIGIN,
    members: members ?? [lone],
    outgoingVoters: undefined,
  };
  return {
    nodeId: options.nodeId,
    clusterId: isAlone ? randomId() : clusterIdOf(members, clusterToken),
    instanceId: randomId(),
    bootstrap,
    joinedAt: LOG_ORIGIN.index,
  };
}

/**
 * Parses `1=host:port,2=host:port`, or a pattern such as `node-{1..3}:9081`.
 *
 * @throws EngineError `INVALID_REQUEST` with the invalid part in its message
 */
export function parseInitialCluster(text: string): InitialCluster {
  if (isClusterPattern(text)) {
    try {
      return expandClusterPattern(text);
    } catch (error) {
      throw bad((error as Error).message);
    }
  }
  const cluster: Record<number, string> = {};
  for (const part of text.split(",").map((piece) => piece.trim())) {
    const match = /^(\d+)=(\S+:\d+)$/.exec(part);
    const id = Number(match?.[1]);
    if (match === null || !Number.isSafeInteger(id)) {
      const isExpanded = /^[^\s=:]*\d[^\s=:]*:\d+$/.test(part);
      const hint = isExpanded
        ? "; quote the pattern so that the shell does not expand its braces"
        : "";
      throw bad(`"${part}" is not ID=HOST:PORT${hint}`);
    }
    if (cluster[id] !== undefined) throw bad(`node ${id} is listed twice`);
    cluster[id] = match[2]!;
  }
  return cluster;
}

/** Validates the members and sorts them by id. */
function membersOf(cluster: InitialCluster): readonly Member[] {
  const members: Member[] = [];
  const addresses = new Set<string>();
  for (const [key, address] of Object.entries(cluster)) {
    if (addresses.has(address)) throw bad(`two members have the address ${address}`);
    addresses.add(address);
    try {
      members.push({ id: nodeId(Number(key)), address, status: "active" });
    } catch (error) {
      throw bad((error as Error).message);
    }
  }
  if (members.length === 0) throw bad("no members are listed");
  return members.sort((a, b) => a.id - b.id);
}

/** Every member derives the same id, regardless of the order in its configuration. */
function clusterIdOf(members: readonly Member[], token: string): string {
  const hash = createHash("sha256");
  hash.update(JSON.stringify([members.map(({ id, address }) => [id, address]), token]));
  return hash.digest("hex").slice(0, 32);
}

/** 128 random bits as 32 hexadecimal digits. */
export function randomId(): string {
  return randomBytes(16).toString("hex");
}

function bad(problem: string): EngineError {
  return new EngineError("INVALID_REQUEST", `bad initial_cluster: ${problem}`);
}
