import { beforeAll, expect, it } from "vitest";
import type { EngineClient } from "../../src/client/index.ts";
import type { ClientTransport } from "../../src/client/protocol/client-transport.ts";
import { connectLazilyOver } from "../../src/client/remote/connect.ts";
import { EmbeddedClient } from "../../src/member/node/clients/embedded-client.ts";
import { ForwardingClient } from "../../src/member/node/clients/forwarding-client.ts";
import { type Cluster, startCluster } from "../../src/member/node/driver/testing/start-kv-node.ts";

/** Every client method that takes options. */
const calls: Readonly<Record<string, (client: EngineClient, options: object) => unknown>> = {
  put: (client, options) => client.put("k", "v", options),
  putWithTtl: (client, options) => client.putWithTtl("k", "v", 60, options),
  delete: (client, options) => client.delete("k", options),
  compareAndSwap: (client, options) => client.compareAndSwap("k", "a", "b", options),
  get: (client, options) => client.get("k", options),
  getString: (client, options) => client.getString("k", options),
  getMulti: (client, options) => client.getMulti(["k"], options),
  getLinearizable: (client, options) => client.getLinearizable("k", options),
  getLease: (client, options) => client.getLease("k", options),
  getEventual: (client, options) => client.getEventual("k", options),
  scanPrefix: (client, options) => client.scanPrefix("k", options),
  range: (client, options) => client.range("k", options),
  pages: (client, options) => client.pages("k", options).next(),
  deleteRange: (client, options) => client.deleteRange("k", options),
  compact: (client, options) => client.compact(1, options),
  txn: (client, options) => client.txn().commit(options),
  grantLease: (client, options) => client.grantLease(60_000, options),
  leaseTimeToLive: (client, options) => client.leaseTimeToLive(1, options),
  leases: (client, options) => client.leases(options),
  openSession: (client, options) => client.openSession(options),
  watch: (client, options) => client.watch("k", options),
  watchMembership: (client, options) => client.watchMembership(options),
  listMembers: (client, options) => client.listMembers(options),
  getLeaderId: (client, options) => client.getLeaderId(options),
};

/** Methods that take no options, are internal, or exist on only one kind of client. */
const others = new Set([
  ...["constructor", "close", "endLeases", "putWithLease", "execute", "carry", "write", "query"],
  ...[
    "checkOpen",
    "joinScope",
    "withoutLeaseLimit",
    "onClose",
    "closeAfter",
    "watchFor",
    "endWatchesOf",
    "watchMembershipUntil",
  ],
  ...[
    "getAtOnce",
    "getLocal",
    "refresh",
    "clusterView",
    "endpointsFrom",
    "retryNow",
    "prepare",
    "expectRetry",
  ],
]);

let cluster: Cluster;
beforeAll(async () => {
  cluster = await startCluster();
});

const kinds: Readonly<Record<string, () => EngineClient>> = {
  connected: () => {
    const transport = {} as ClientTransport;
    const ports = { transport, clock: cluster.clock, random: { next: () => 0 } };
    return connectLazilyOver(ports, ["a:1"]);
  },
  embedded: () => new EmbeddedClient(cluster.leader()!.node),
  forwarding: () => {
    const { node } = cluster.leader()!;
    const local = new EmbeddedClient(node);
    const connectPeers = () => local;
    return new ForwardingClient({
      ...{ node, local, connectPeers },
      clock: cluster.clock,
      timeoutMs: 1_000,
    });
  },
};

/** Lists an object's methods, including inherited ones. */
function methodsOf(object: object): string[] {
  const names = new Set<string>();
  for (let at = Object.getPrototypeOf(object); at !== Object.prototype;) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(at))) {
      if (typeof value === "function") names.add(name);
    }
    at = Object.getPrototypeOf(at);
  }
  return [...names];
}

it.each(Object.keys(kinds))(
  "the table of calls under test covers every method of the %s client",
  (kind) => {
    const untried = methodsOf(kinds[kind]!()).filter(
      (name) => !(name in calls || others.has(name)),
    );
    expect(untried).toEqual([]);
  },
);

const all = Object.keys(kinds).flatMap((kind) => Object.keys(calls).map((name) => [kind, name]));

it.each(all)(
  "the %s client rejects invalid options passed to %s without sending anything",
  async (kind, name) => {
    const call = async () =>
      await calls[name!]!(kinds[kind!]!(), { signal: new AbortController() });
    await expect(call()).rejects.toMatchObject({
      code: "INVALID_REQUEST",
      message: expect.stringContaining("signal must be an AbortSignal, got an AbortController"),
    });
  },
);
