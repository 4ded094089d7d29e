// @group processes
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { nodeId } from "../../../src/base/ids.ts";
import { type MethodRow, memberRows, PUT_COMMAND } from "../access/method-table.ts";
import {
  enableAuth,
  type FullNode,
  freeAddress,
  leaderOf,
  startFullNode,
  stateOf,
  tokenOf,
} from "../access/node-with-users.ts";
import { disclosedBy, type Outcome, rawCall } from "../access/raw-call.ts";
import { authChange } from "../auth-changes.ts";

/** The identity that a caller claims. */
interface Claim {
  readonly nodeId: number;
  readonly instanceId: string;
}

const guess = "9".repeat(32);
const timing = { electionTimeoutMs: 1_200, heartbeatIntervalMs: 50 };

/** Builds handshake headers that claim a newer log. */
function headersOf({ node }: FullNode, claim: Claim): Record<string, string> {
  return {
    "x-d-engine-cluster-id": node.identity.clusterId,
    "x-d-engine-node-id": String(claim.nodeId),
    "x-d-engine-instance-id": claim.instanceId,
    "x-d-engine-feature-level": "12",
    "x-d-engine-recorded-at": "1000000",
  };
}

function rowsFor(target: FullNode, claim: Claim): readonly MethodRow[] {
  const { clusterId } = target.node.identity;
  return memberRows({ ...claim, clusterId, address: target.adminAddress });
}

/** Calls every member-only method, expects no effect, and returns all that the node disclosed. */
async function expectRefusals(target: FullNode, claim: Claim): Promise<string> {
  const before = stateOf(target);
  const removal = { "x-d-engine-former-directory": `1000-${target.node.identity.instanceId}` };
  const headers = { ...headersOf(target, claim), ...removal };
  const disclosed: string[] = [];
  for (const { name, request, right } of rowsFor(target, claim)) {
    const outcome = await rawCall(target.address, name, request, { headers, until: () => true });
    // A removed leader may still send TimeoutNow. The core ignores it from any other node.
    if (right === "member" && !name.endsWith("/TimeoutNow"))
      expect(outcome.messages, name).toEqual([]);
    disclosed.push(disclosedBy(outcome));
  }
  expect(stateOf(target)).toEqual(before);
  return disclosed.join();
}

/** Opens every member-only stream. Once all are accepted, resolves to their pending outcomes. */
async function openStreams(target: FullNode, claim: Claim): Promise<Promise<Outcome>[]> {
  const outcomes: Promise<Outcome>[] = [];
  for (const { name, method } of rowsFor(target, claim)) {
    if (method.methodKind === "unary") continue;
    await new Promise<void>((onAccepted) => {
      const options = { headers: headersOf(target, claim), keepOpen: true, onAccepted };
      outcomes.push(rawCall(target.address, name, undefined, options));
    });
  }
  return outcomes;
}

async function expectEnded(streams: readonly Promise<Outcome>[]): Promise<void> {
  const statuses = (await Promise.all(streams)).map(({ status }) => status);
  expect(statuses).toEqual(Array(4).fill("PERMISSION_DENIED"));
}

function owned(node: FullNode): FullNode {
  onTestFinished(() => node[Symbol.asyncDispose]());
  return node;
}

async function startCluster(size: number, { isEmpty = false } = {}): Promise<FullNode[]> {
  const addresses: string[] = [];
  while (addresses.length < size) addresses.push(await freeAddress());
  const initialCluster = addresses.map((address, at) => `${at + 1}=${address}`).join();
  const starts = addresses.map((address, at) =>
    startFullNode({ ...timing, nodeId: at + 1, address, initialCluster }),
  );
  const nodes = (await Promise.all(starts)).map(owned);
  const leader = await leaderOf(nodes);
  if (!isEmpty) await leader.node.write(PUT_COMMAND);
  await enableAuth(leader);
  await expect.poll(() => nodes.every(({ node }) => node.auth.state.enabled)).toBe(true);
  return nodes;
}

async function addMember(leader: FullNode, id: number): Promise<string> {
  const address = await freeAddress();
  const change = { kind: "addNode", nodeId: nodeId(id), address, status: "promotable" } as const;
  await leader.node.membership.change(change);
  return address;
}

async function joinAs(id: number, leader: FullNode): Promise<FullNode> {
  const address = await addMember(leader, id);
  return owned(await startFullNode({ ...timing, nodeId: id, address, join: [leader.address] }));
}

async function warningsOf({ warnings, adminAddress }: FullNode): Promise<object> {
  const metrics = await (await fetch(`http://${adminAddress}/metrics`)).text();
  return {
    lines: warnings.filter((line) => line.includes("has no cluster_secret")).length,
    metric: /^d_engine_cluster_secret_missing.* (\d)$/m.exec(metrics)?.[1],
  };
}

const silent = { lines: 0, metric: "0" };
const warned = { lines: 1, metric: "1" };

describe("a single node with users and no cluster secret", () => {
  it("rejects every caller that claims to be a member, even after a restart", async () => {
    const [first] = (await startCluster(1)) as [FullNode];
    const { instanceId } = first.node.identity;
    const expectProtected = async (node: FullNode): Promise<void> => {
      for (const id of [1, 9]) {
        expect(await expectRefusals(node, { nodeId: id, instanceId: guess })).not.toContain(
          instanceId,
        );
        await expectRefusals(node, { nodeId: id, instanceId });
      }
      expect(await warningsOf(node)).toEqual(silent);
    };
    await expectProtected(first);
    await first.stop();
    await expectProtected(await leaderOf([owned(await first.restart())]));
  });

  it("ends member streams that were opened before authentication was enabled", async () => {
    const node = await leaderOf([owned(await startFullNode())]);
    await node.node.write(PUT_COMMAND);
    const streams = await openStreams(node, { nodeId: 9, instanceId: guess });
    await enableAuth(node);
    await expectEnded(streams);
  });

  it("rejects a member once that member has been removed", async () => {
    const nodes = await startCluster(2);
    const leader = await leaderOf(nodes);
    const { identity } = nodes.find((node) => node !== leader)!.node;
    await leader.node.driver.saveSnapshot();
    const streams = await openStreams(leader, identity);
    await leader.node.membership.change({ kind: "removeNode", nodeId: identity.nodeId });
    // The removed node's own append stream may have replaced ours.
    await Promise.all(streams);
    await expectRefusals(leader, identity);
    expect(await warningsOf(leader)).toEqual({ lines: 1, metric: "0" });
  });

  it("takes over from a leader that removes itself, and then rejects that node", async () => {
    const nodes = await startCluster(2);
    const leader = await leaderOf(nodes);
    const { identity, membership } = leader.node;
    await membership.change({ kind: "removeNode", nodeId: identity.nodeId });
    await expectRefusals(await leaderOf(nodes.filter((node) => node !== leader)), identity);
  });

  it("warns when a member is added, and sends that member nothing until it has joined", async () => {
    const [node] = (await startCluster(1)) as [FullNode];
    await addMember(node, 2);
    await expect.poll(() => warningsOf(node)).toEqual(warned);
    const claim = { nodeId: 2, instanceId: guess };
    const rowOf = (method: string) =>
      rowsFor(node, claim).find(({ name }) => name.endsWith(method))!;
    const relocate = vi.spyOn(node.started.peers, "relocate");
    await rawCall(node.address, rowOf("/Greet").name, rowOf("/Greet").request);
    expect(relocate).not.toHaveBeenCalled();
    const { name, request } = rowOf("/StreamSnapshot");
    const options = { headers: headersOf(node, claim), until: () => true };
    expect(await rawCall(node.address, name, request, options)).toMatchObject({
      status: "PERMISSION_DENIED",
    });
  });
});

describe("a cluster with users and no cluster secret", () => {
  it("rejects callers without a recorded instance id, and discloses no instance ids", async () => {
    const nodes = await startCluster(3);
    for (const target of nodes) {
      for (const id of [1, 2, 3, 9]) {
        const disclosed = await expectRefusals(target, { nodeId: id, instanceId: guess });
        for (const { node } of nodes) expect(disclosed).not.toContain(node.identity.instanceId);
      }
    }
  });

  it("warns on every node and after a restart, until authentication is disabled", async () => {
    const nodes = await startCluster(3);
    for (const node of nodes) expect(await warningsOf(node)).toEqual(warned);
    const leader = await leaderOf(nodes);
    const follower = nodes.find((node) => node !== leader)!;
    await follower.stop();
    const restarted = owned(await follower.restart());
    await expect.poll(() => warningsOf(restarted)).toEqual(warned);
    await leader.node.auth.change(authChange("disable"));
    expect(await warningsOf(leader)).toEqual({ lines: 1, metric: "0" });
  });

  it("lets a member catch up from a leader that joined while the member was down", async () => {
    const nodes = await startCluster(3);
    const leader = await leaderOf(nodes);
    const absent = nodes.find((node) => node !== leader)!;
    await absent.stop();
    await leader.node.driver.saveSnapshot();
    const joined = await joinAs(4, leader);
    // The first checkpoint may already have replaced the snapshot that the node has pulled.
    const { driver } = joined.node;
    expect(driver.newestSnapshot ?? driver.metrics().checkpointsMade).toBeTruthy();
    await expect.poll(() => leader.node.driver.readyLearners).toEqual([4]);
    await leader.node.membership.change({
      kind: "promoteLearner",
      nodeId: nodeId(4),
      status: "active",
    });
    await leader.node.driver.transferLeadership(nodeId(4));
    const returned = owned(await absent.restart());
    await expect.poll(() => returned.started.instances.instanceOf(nodeId(4))).toBeDefined();
    expect(returned.node.status().leaderId).toBe(4);
  });

  it("serves a user's first etcd API call on a follower", async () => {
    const nodes = await startCluster(2, { isEmpty: true });
    const leader = await leaderOf(nodes);
    const { address } = nodes.find((node) => node !== leader)!;
    const headers = { token: tokenOf(leader, "bob") };
    const listing = rawCall(address, "etcdserverpb.Cluster/MemberList", new Uint8Array(0), {
      headers,
    });
    expect(await listing).toMatchObject({ status: "OK" });
    expect(leader.node.store.revision).toBe(1);
  });

  it("adopts a secret when all members restart with it, and reveals no proof of it in refusals", async () => {
    const before = await startCluster(3);
    await Promise.all(before.map((node) => node.stop()));
    const restarts = before.map((node) => node.restart({ clusterSecret: "0123456789abcdef" }));
    const nodes = (await Promise.all(restarts)).map(owned);
    const leader = await leaderOf(nodes);
    await leader.node.write(PUT_COMMAND);
    expect(await warningsOf(leader)).toEqual(silent);
    const { identity } = nodes.find((node) => node !== leader)!.node;
    expect(await expectRefusals(leader, identity)).not.toContain("x-d-engine-proof");
  });
});
