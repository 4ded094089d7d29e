import { expect, it } from "vitest";
import { CALL_STATUS } from "../../wire/rpc/call-status.ts";
import type {
  CallEnd,
  CallHeaders,
  CallStart,
  NodeChannel,
  ReceivedHeaders,
} from "../../wire/rpc/call-types.ts";
import { CLUSTER_HEADER, FOR_CLUSTER_HEADER, withinCluster } from "./known-cluster.ts";

const put = { path: "/d_engine.client.v1.RaftClientService/HandleClientWrite" };
const headersOf = (headers: CallHeaders): ReceivedHeaders => ({
  get: (name) => (headers[name] === undefined ? [] : [headers[name]]),
});

/** Fake nodes with their cluster ids. `undefined` is a node that reports no id. */
class Nodes {
  readonly clusters = new Map<string, string | undefined>();
  /** Calls that a node accepted. */
  readonly done: CallStart[] = [];

  client(clusterId?: string) {
    const ports = { openChannel: (address: string) => this.#channel(address) };
    return withinCluster(ports as Parameters<typeof withinCluster>[0], clusterId);
  }

  #channel(address: string): NodeChannel {
    const ask: NodeChannel["ask"] = (call, _, done) => {
      const own = this.clusters.get(address);
      const said = headersOf(own === undefined ? {} : { [CLUSTER_HEADER]: own });
      call.greeted?.(said);
      const meant = call.headers?.[FOR_CLUSTER_HEADER];
      if (own !== undefined && meant !== undefined && meant !== own) {
        const end: CallEnd = { code: CALL_STATUS.FAILED_PRECONDITION, details: "", metadata: said };
        done(end);
      } else {
        if (call.path === put.path) this.done.push(call);
        done(new Uint8Array(0));
      }
      return () => undefined;
    };
    return {
      ask,
      isUp: true,
      becomesUp: async () => true,
      noConnection: async () => "connection refused",
      open: () => {
        throw new Error("streams are not supported");
      },
      renew: () => undefined,
      close: () => undefined,
    };
  }
}

const answered = (channel: NodeChannel): Promise<Uint8Array | CallEnd> =>
  new Promise((resolve) => {
    channel.ask(put, new Uint8Array(0), resolve);
  });

it("learns the cluster id from the first node and sends it with every call", async () => {
  const nodes = new Nodes();
  nodes.clusters.set("a:1", "ours").set("b:1", "theirs");
  const client = nodes.client();
  const [ours, theirs] = [client.openChannel("a:1"), client.openChannel("b:1")];
  expect(ours.isUp).toBe(false);
  expect(await ours.becomesUp(100)).toBe(true);
  expect(ours.isUp).toBe(true);
  await answered(ours);
  expect(await answered(theirs)).toMatchObject({ code: CALL_STATUS.FAILED_PRECONDITION });
  expect(nodes.done.map(({ headers }) => headers)).toEqual([{ [FOR_CLUSTER_HEADER]: "ours" }]);
});

it("treats a node from another cluster as unreachable until the node reports the expected cluster id", async () => {
  const nodes = new Nodes();
  nodes.clusters.set("a:1", "theirs");
  const channel = nodes.client("ours").openChannel("a:1");
  await answered(channel);
  expect(channel.isUp).toBe(false);
  expect(await channel.becomesUp(100)).toBe(false);
  expect(await channel.noConnection()).toMatch(
    /a:1 belongs to cluster theirs, and this client to ours/,
  );
  nodes.clusters.set("a:1", "ours");
  expect(await channel.becomesUp(100)).toBe(true);
  expect(channel.isUp).toBe(true);
});

it("works with nodes that report no cluster id", async () => {
  const nodes = new Nodes();
  const channel = nodes.client().openChannel("a:1");
  expect(await channel.becomesUp(100)).toBe(true);
  expect(channel.isUp).toBe(true);
  expect(await answered(channel)).toBeInstanceOf(Uint8Array);
  expect(nodes.done[0]?.headers).toBeUndefined();
});
