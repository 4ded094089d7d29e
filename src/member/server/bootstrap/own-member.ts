import { readFileSync } from "node:fs";
import { isIP, SocketAddress } from "node:net";
import { hostname, networkInterfaces } from "node:os";
import { join } from "node:path";
import { EngineError } from "../../../base/errors.ts";
import { parseHostPort } from "../../../wire/rpc/endpoints.ts";
import { isClusterPattern, membersBeyondPattern } from "./cluster-pattern.ts";
import { type InitialCluster, parseInitialCluster } from "./initial-cluster.ts";

/** This machine's host name and external addresses. An object so that tests can stub them. */
export const thisHost = {
  name: (): string => hostname(),
  addresses: (): readonly string[] =>
    Object.values(networkInterfaces())
      .flatMap((interfaces) => interfaces ?? [])
      .flatMap(({ internal, address }) => (internal ? [] : [address])),
};

/** The settings that determine a node's id. */
export interface OwnMember {
  /** @defaultValue `"auto"` with a pattern, else 1 */
  readonly nodeId?: number | "auto" | undefined;
  readonly initialCluster?: InitialCluster | string | undefined;
  /** The data directory. An id stored there takes precedence over this machine's host name. */
  readonly dataDir?: string | undefined;
}

/**
 * Returns this node's id. `"auto"` selects the member whose address starts with this machine's host
 * name or one of its IP addresses. With a pattern, the member may lie beyond the range, such as
 * `node-4` with `node-{1..3}:9081`.
 *
 * @throws EngineError `INVALID_REQUEST` unless exactly one member matches this machine
 */
export function ownNodeId({ nodeId, initialCluster, dataDir }: OwnMember): number {
  const wanted = nodeId ?? (isClusterPattern(initialCluster) ? "auto" : 1);
  if (wanted !== "auto") return wanted;
  const stored = dataDir === undefined ? undefined : storedNodeId(dataDir);
  if (stored !== undefined) return stored;
  if (initialCluster === undefined) {
    throw refused('node_id "auto" requires initial_cluster, which is not set');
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
      ? `no member matching the name or an address of this machine, "${host}"`
      : `several members matching this machine, "${host}": ${ids.join(", ")}`;
  throw refused(`initial_cluster (${members.join(",")}) has ${found}`);
}

/** Matches members by exact host name, falling back to the first DNS label or an IP address. */
function membersOn(
  host: string,
  addresses: readonly string[],
  cluster: InitialCluster,
): readonly number[] {
  const name = host.toLowerCase().replace(/\.$/, "");
  const members = Object.entries(cluster).map(([id, address]) => {
    const { host: own } = parseHostPort(address);
    // Normalize IPv6 addresses to the short form that the OS reports.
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
 * Returns the node id stored in a data directory, if any. For a damaged directory any id will do,
 * because opening it reports the damage.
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
