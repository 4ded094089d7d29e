import { beforeEach, describe, expect, it, vi } from "vitest";
import { Bed } from "../../../test/etcd/bed.ts";
import type { NodeId } from "../../base/ids.ts";
import { encodeSystemCommand } from "../../member/node/driver/membership/system-command.ts";
import { resolved } from "../../member/node/driver/testing/outcome.ts";
import {
  type Cluster as Nodes,
  startCluster,
  startKvNode,
} from "../../member/node/driver/testing/start-kv-node.ts";
import { FEATURE_LEVEL } from "../../member/node/kv-node/feature-gate.ts";
import { Cluster, KV, Maintenance, Watch } from "../../wire/proto/etcd.ts";

const { memberAdd, memberRemove, memberPromote, memberList } = Cluster.method;
const key = Uint8Array.of(1);

describe("members that are added through the etcd API", () => {
  let nodes: Nodes;
  let beds: readonly Bed[];
  const leader = (): Bed => beds.find(({ running }) => running === nodes.leader())!;
  const statusOf = (id: number) =>
    leader().running.node.driver.configuration.members.find((member) => member.id === id)?.status;

  async function add(port: number, isLearner: boolean) {
    const result = await leader().ask(memberAdd, { peerURLs: [`http://d:${port}`], isLearner });
    if (!("answer" in result)) throw new Error(result.text);
    return result.answer.member!;
  }

  async function start(id: number): Promise<Bed> {
    const { clock, network } = nodes;
    const running = await startKvNode({
      ...{ clock, id, transport: network.transport(id as NodeId), hasSystemState: true },
      voters: ["a:1", "b:2", "c:3"],
      joinedAt: leader().running.node.driver.configuration.logId.index,
    });
    await clock.advance(2_000);
    return Bed.ofCluster([...nodes.nodes, running]).at(-1)!;
  }

  beforeEach(async () => {
    nodes = await startCluster(undefined, { hasSystemState: true });
    beds = Bed.ofCluster(nodes.nodes);
    await leader().ask(KV.method.put, { key });
    const raise = encodeSystemCommand({ kind: "raiseLevel", level: FEATURE_LEVEL });
    await resolved(nodes.clock, leader().running.node.driver.proposeSystem(raise));
  });

  it("never get the ID of a removed member", async () => {
    await leader().ask(memberRemove, { ID: 3n });
    expect(await add(4, false)).toMatchObject({ ID: 4n });
    await leader().ask(memberRemove, { ID: 4n });
    expect(await add(4, true)).toMatchObject({ ID: 5n });
  });

  it("vote once they have caught up, even if the number of voters becomes even", async () => {
    expect(await add(4, false)).toMatchObject({ isLearner: false });
    await start(4);
    expect(statusOf(4)).toBe("active");
  });

  it("are listed without a name or client URL until a leader has reached them", async () => {
    const unstarted = { ID: 4n, name: "", peerURLs: ["http://d:4"], clientURLs: [] };
    const listed = (member: object) => ({ answer: { members: [{}, {}, {}, member] } });
    expect(await add(4, true)).toMatchObject({ ...unstarted, isLearner: true });
    await nodes.clock.advance(500);
    for (const bed of beds) expect(await bed.ask(memberList, {})).toMatchObject(listed(unstarted));
    const instance = { nodeId: 4 as NodeId, instanceId: "4".repeat(32) };
    const contact = encodeSystemCommand({ kind: "registerInstance", ...instance });
    await resolved(nodes.clock, leader().running.node.driver.proposeSystem(contact));
    const started = { name: "node-4", clientURLs: ["http://d:4"], isLearner: true };
    expect(await leader().ask(memberList, {})).toMatchObject(listed(started));
  });

  it("stay learners under any leader until they are promoted", async () => {
    await leader().ask(memberRemove, { ID: 3n });
    expect(await add(4, true)).toMatchObject({ isLearner: true });
    const early = await leader().ask(memberPromote, { ID: 4n });
    expect(early).toMatchObject({ text: expect.stringMatching(/in sync with leader$/) });
    await start(4);
    await leader().ask(Maintenance.method.moveLeader, { targetID: 2n });
    await nodes.clock.advance(2_000);
    expect(statusOf(4)).toBe("promotable");
    expect(await leader().ask(memberPromote, { ID: 4n })).toHaveProperty("answer");
    expect(statusOf(4)).toBe("active");
  });

  it("serve only serializable reads and their status while they are learners", async () => {
    await add(4, true);
    const learner = await start(4);
    const text = "etcdserver: rpc not supported for learner";
    expect(await learner.ask(KV.method.range, { key })).toMatchObject({ text });
    expect(await learner.ask(KV.method.put, { key })).toMatchObject({ text });
    const failed = vi.fn();
    learner.open(Watch.method.watch, () => undefined, { failed });
    expect(failed).toHaveBeenCalledWith(expect.objectContaining({ message: text }));
    const read = await learner.ask(KV.method.range, { key, serializable: true });
    expect(read).toMatchObject({ answer: { count: 1n } });
    const status = await learner.ask(Maintenance.method.status, {});
    expect(status).toMatchObject({ answer: { isLearner: true } });
    await leader().ask(memberPromote, { ID: 4n });
    await nodes.clock.advance(500);
    expect(await learner.ask(KV.method.put, { key })).toHaveProperty("answer");
  });

  it("do not share an ID if they are added at the same time", async () => {
    const adding = [true, false].map((isLearner, at) =>
      leader().begin(memberAdd, { peerURLs: [`http://d:${4 + at}`], isLearner }),
    );
    expect(await resolved(nodes.clock, Promise.all(adding))).toMatchObject([
      { answer: { member: { ID: 4n, isLearner: true } } },
      { text: "etcdserver: unhealthy cluster" },
    ]);
  });
});
