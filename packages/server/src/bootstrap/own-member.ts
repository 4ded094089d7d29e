import { readFileSync } from "node:fs";
import { isIP, SocketAddress } from "node:net";
import { hostname, networkInterfaces } from "node:os";
import { join } from "node:path";
import { EngineError } from "@d-engine/core";
import { parseHostPort } from "@d-engine/rpc";
import { isClusterPattern, membersBeyondPattern } from "./cluster-pattern.js";
import { type InitialCluster, parseInitialCluster } from "./initial-cluster.js";

/** What this machine is called, and where others may reach it. Tests put other answers in their place. */
export const thisHost = {
  name: (): string => hostname(),
  addresses: (): readonly string[] =>
    Object.values(networkInterfaces())
      .flatMap((interfaces) => interfaces ?? [])
      .flatMap(({ internal, address }) => (internal ? [] : [address])),
};

/** What decides which member a node is. */
export interface OwnMember {
  /** @defaultValue `"auto"` with a pattern, else 1 */
  readonly nodeId?: number | "auto" | undefined;
  readonly initialCluster?: InitialCluster | string | undefined;
  /** If it holds data, it is of the member that is recorded there, however the machine is called now. */
  readonly dataDir?: string | undefined;
}

/**
 * The id of this node. `"auto"` is the member whose address begins with the name of this machine, or with one of
 * its IP addresses. With a pattern that may be a further member: `node-4` with `node-{1..3}:9081`.
 *
 * @throws EngineError `INVALID_REQUEST` if no member, or more than one, may be this machine
 */
export function ownNodeId({ nodeId, initialCluster, dataDir }: OwnMember): number {
  const wanted = nodeId ?? (isClusterPattern(initialCluster) ? "auto" : 1);
  if (wanted !== "auto") return wanted;
  const stored = dataDir === undefined ? undefined : storedNodeId(dataDir);
  if (stored !== undefined) return stored;
  if (initialCluster === undefined) {
    throw refused('node_id "auto" looks for this machine in initial_cluster, which is not set');
  }
  const cluster =
    typeof initialCluster === "string" ? parseInitialCluster(initialCluster) : initialCluster;
  const host = thisHost.name();
  const addresses = thisHost.addresses();
  const further = isClusterPattern(initialCluster)
    ? membersBeyondPattern(String(initialCluster), [host, ...addresses].join(" "))
    : {};
  const ids = membersOn(host, addresses, { ...cluster, ...further });
  if (ids.length === 1) return ids[0]!;
  const members = Object.entries(cluster).map(([id, address]) => `${id}=${address}`);
  const found =
    ids.length === 0
      ? `no member with the name or an address of this machine, "${host}"`
      : `several members that may be this machine, "${host}": ${ids.join(", ")}`;
  throw refused(`initial_cluster (${members.join(",")}) has ${found}`);
}

/** The members with exactly this host name, or else those whose first label is the same, or an IP address. */
function membersOn(
  host: string,
  addresses: readonly string[],
  cluster: InitialCluster,
): readonly number[] {
  const name = host.toLowerCase().replace(/\.$/, "");
  const members = Object.entries(cluster).map(([id, address]) => {
    const { host: own } = parseHostPort(address);
    // An IPv6 address has many spellings; the system reports the shortest.
    const name =
      isIP(own) === 6
        ? new SocketAddress({ address: own, family: "ipv6" }).address
        : own.toLowerCase();
    return { id: Number(id), name, isNamed: isIP(own) === 0 };
  });
  const exact = members.filter((member) => member.name === name);
  const found =
    exact.length > 0
      ? exact
      : members.filter((member) =>
          member.isNamed ? labelOf(member.name) === labelOf(name) : addresses.includes(member.name),
        );
  return found.map(({ id }) => id);
}

function labelOf(name: string): string {
  return name.split(".", 1)[0]!;
}

/**
 * Whose data a directory holds, if any. What is damaged is reported by whoever opens the directory, so that
 * every id will do for it here.
 */
function storedNodeId(dataDir: string): number | undefined {
  let text: string;
  try {
    text = readFileSync(join(dataDir, "identity.json"), "utf8");
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ENOENT" ? undefined : 1;
  }
  try {
    const { nodeId } = JSON.parse(text) as { readonly nodeId?: unknown };
    return Number.isInteger(nodeId) ? (nodeId as number) : 1;
  } catch {
    return 1;
  }
}

function refused(problem: string): EngineError {
  return new EngineError(
    "INVALID_REQUEST",
    `bad node_id: ${problem}; set node_id to the id of this node, as in node_id = 1`,
  );
}
