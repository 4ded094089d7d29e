import { describe, expect, it } from "vitest";
import {
  type BatchId,
  LOG_ORIGIN,
  type LogIndex,
  type NodeId,
  nodeId,
  type Term,
} from "../../../base/ids.ts";
import { silentLogger } from "../../../base/ports/logger.ts";
import type { Entry } from "../../../raft/entry.ts";
import { resolveRaftOptions } from "../../../raft/options.ts";
import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { received } from "../../server/peers/testing/received-headers.ts";
import { encodeSystemCommand, type Place } from "../driver/membership/system-command.ts";
import { DRIVER_DEFAULTS } from "../driver/options.ts";
import { ManualStorage } from "../driver/testing/manual-storage.ts";
import { VirtualClock } from "../driver/testing/virtual-clock.ts";
import { VirtualNetwork } from "../driver/testing/virtual-network.ts";
import { kvStamps } from "../kv-node/kv-stamps.ts";
import { formerReason } from "./handshake.ts";
import { PeerAdmission } from "./peer-admission.ts";
import { startMember } from "./start-member.ts";

const [one, two] = [nodeId(1), nodeId(2)];

function identityOf(id: NodeId): NodeIdentity {
  const members = [one, two].map((voter) => {
    return { id: voter, address: `${voter}:1`, status: "active" as const };
  });
  return {
    nodeId: id,
    clusterId: "c".repeat(32),
    instanceId: String(id).repeat(32),
    bootstrap: { logId: LOG_ORIGIN, members, outgoingVoters: undefined },
    joinedAt: 0 as LogIndex,
  };
}

/** Starts one of two voters. */
async function start(
  id: NodeId,
  clock: VirtualClock,
  network: VirtualNetwork,
  { place, disk = new ManualStorage(clock) }: { place?: Place; disk?: ManualStorage } = {},
) {
  const stateMachine = new KvStateMachine();
  return await startMember({
    storage: await disk.open({ createIdentity: () => identityOf(id) }),
    stateMachine,
    stamps: kvStamps(stateMachine),
    connect: (parts) => {
      const metrics = { peersRefused: 0 };
      const admission = new PeerAdmission({ ...parts, logger: silentLogger, metrics });
      return { ...network.transport(id), admission };
    },
    clock,
    random: { next: () => id / 3 },
    raftOptions: resolveRaftOptions({}),
    options: DRIVER_DEFAULTS,
    place,
  });
}

describe("startMember", () => {
  it("records each member's instance ID on first contact, so that no other directory can use its node ID", async () => {
    const clock = new VirtualClock();
    const network = new VirtualNetwork(clock);
    const members = [await start(one, clock, network), await start(two, clock, network)];
    const [leader, follower] = members;
    await clock.advanceUntil(() => leader!.driver.status().leaderReady);
    const { admission } = leader!.peers;
    const own = follower!.peers.admission.ownHeaders();
    expect(admission.admitCaller(received(own))).toHaveProperty("peer");
    const isRecorded = () => members.every(({ instances }) => instances.instanceOf(two));
    expect(await clock.advanceUntil(isRecorded)).toBe(true);
    const replaced = received({ ...own, "x-d-engine-instance-id": "9".repeat(32) });
    expect(admission.admitCaller(replaced)).toMatchObject({
      reason: expect.stringContaining("data directory was replaced"),
    });
  });

  it("refuses a member's former directory after a restart, before its re-addition is applied", async () => {
    const clock = new VirtualClock();
    const disk = new ManualStorage(clock);
    const term = 1 as Term;
    const instanceId = "2".repeat(32);
    const command = encodeSystemCommand({ kind: "registerInstance", nodeId: two, instanceId });
    const payloads: Entry["payload"][] = [
      { kind: "command", command },
      { kind: "config", change: { kind: "removeNode", nodeId: two } },
      {
        kind: "config",
        change: { kind: "addNode", nodeId: two, address: "2:1", status: "promotable" },
      },
    ];
    const { log } = await disk.open({ createIdentity: () => identityOf(one) });
    log.write({
      batch: 1 as BatchId,
      hardState: { term, votedFor: undefined, minElectionTimeoutMs: 0 },
      entries: payloads.map((payload, at) => ({ index: (at + 1) as LogIndex, term, payload })),
      commitIndex: 1 as LogIndex,
    });
    disk.sync();
    disk.crash();

    const restarted = await start(one, clock, new VirtualNetwork(clock), { disk });
    const former = await start(two, clock, new VirtualNetwork(clock));
    expect(restarted.instances.instanceOf(two)).toBe(instanceId);
    const headers = received(former.peers.admission.ownHeaders());
    expect(restarted.peers.admission.admitCaller(headers)).toEqual({
      reason: formerReason(former.peers.admission.identity),
    });
  });

  it("records the node's new address", async () => {
    const clock = new VirtualClock();
    const network = new VirtualNetwork(clock);
    const place = { address: "elsewhere:1", zone: "west" };
    const leader = await start(one, clock, network, { place });
    const follower = await start(two, clock, network);
    await clock.advanceUntil(() => leader.driver.status().leaderReady);
    const shown = () => follower.driver.status().configuration.members[0];
    expect(await clock.advanceUntil(() => shown()?.address === place.address)).toBe(true);
    expect(shown()).toMatchObject(place);
    expect(follower.driver.leaderHint()).toEqual({ leaderId: one, address: place.address });
  });
});
