import {
  INITIAL_MEMBERS_MAX,
  isClusterPattern,
} from "../../member/server/bootstrap/cluster-pattern.ts";
import {
  type InitialCluster,
  parseInitialCluster,
} from "../../member/server/bootstrap/initial-cluster.ts";
import { parseHostPort } from "../../wire/rpc/endpoints.ts";
import type { Reading } from "./read-value.ts";

const fix =
  'use a pattern like "node-{1..3}:9081", a string like 1=10.0.0.1:9081,2=10.0.0.2:9081, ' +
  'or a list like [{ id = 1, address = "10.0.0.1:9081" }]';

/**
 * Parses the initial members from a string, a record of ID → address, or the Rust format (a list of
 * tables with id, address, role and status). A pattern is kept unexpanded, because it changes the
 * defaults for the node ID and listen address.
 */
export function readMembers(raw: unknown): Reading {
  try {
    const members = membersOf(raw);
    return { value: isClusterPattern(raw) ? String(raw).trim() : members };
  } catch (error) {
    const why = (error as Error).message.replace(/^bad initial_cluster: /, "");
    return { problem: `must be a list of id and host:port; ${why}`, fix };
  }
}

function membersOf(raw: unknown): InitialCluster {
  const pairs = pairsOf(raw);
  if (pairs.length === 0) throw new Error("the list is empty");
  if (pairs.length > INITIAL_MEMBERS_MAX) {
    throw new Error(`the list has more than ${INITIAL_MEMBERS_MAX} members`);
  }
  const cluster: Record<number, string> = {};
  const addresses = new Set<string>();
  for (const [id, address] of pairs) {
    if (!Number.isInteger(id) || id < 1 || id > 2 ** 32 - 1) {
      throw new Error(`an id must be an integer from 1 to 2^32 - 1, got ${id}`);
    }
    if (cluster[id] !== undefined) throw new Error(`node ${id} is listed twice`);
    const { text } = parseHostPort(address);
    if (addresses.has(text)) throw new Error(`two members have the address ${text}`);
    addresses.add(text);
    // Keep the original spelling, because the cluster ID is derived from these bytes.
    cluster[id] = address;
  }
  return cluster;
}

function pairsOf(raw: unknown): [id: number, address: string][] {
  if (typeof raw === "string") return numbered(parseInitialCluster(raw));
  if (Array.isArray(raw)) return raw.map(memberOf);
  if (typeof raw === "object" && raw !== null) return numbered(raw as InitialCluster);
  throw new Error("the value is neither a list nor a string");
}

function numbered(cluster: InitialCluster): [id: number, address: string][] {
  return Object.entries(cluster).map(([id, address]) => [
    /^\d+$/.test(id) ? Number(id) : Number.NaN,
    address,
  ]);
}

const voterRoles: ReadonlySet<unknown> = new Set([undefined, 1, 2, 3]);
const activeStatus = 3;

function memberOf(raw: unknown, at: number): [id: number, address: string] {
  if (typeof raw !== "object" || raw === null) throw new Error(`member ${at + 1} is not a table`);
  const { id, address, role, status = activeStatus, ...rest } = raw as Record<string, unknown>;
  const [unknown] = Object.keys(rest);
  if (unknown !== undefined) throw new Error(`member ${at + 1} has an unknown key "${unknown}"`);
  if (typeof id !== "number") throw new Error(`member ${at + 1} needs a numeric id`);
  if (!voterRoles.has(role) || status !== activeStatus) {
    throw new Error(
      `node ${id} is not a voter according to its role or status; remove it from the list and start it with cluster.join`,
    );
  }
  return [id, address as string];
}
