import { crc32 } from "node:zlib";
import {
  LOG_ORIGIN,
  type LogIndex,
  type NodeId,
  nodeId,
  resolveRaftOptions,
  silentLogger,
} from "@d-engine/core";
import { KvStateMachine } from "@d-engine/kv";
import { describe, expect, it } from "vitest";
import { received } from "../../../server/src/peers/testing/received-headers.js";
import type { Place } from "../driver/membership/system-command.js";
import { DRIVER_DEFAULTS } from "../driver/options.js";
import { ManualStorage } from "../driver/testing/manual-storage.js";
import { VirtualClock } from "../driver/testing/virtual-clock.js";
import { VirtualNetwork } from "../driver/testing/virtual-network.js";
import { kvStamps } from "../kv-node/kv-stamps.js";
import { PeerAdmission } from "./peer-admission.js";
import { startMember } from "./start-member.js";

const [one, two] = [nodeId(1), nodeId(2)];

/** Starts one of two voters. */
async function start(id: NodeId, clock: VirtualClock, network: VirtualNetwork, place?: Place) {
  const stateMachine = new KvStateMachine();
  const members = [one, two].map((voter) => {
    return { id: voter, address: `${voter}:1`, status: "active" as const };
  });
  return await startMember({
    storage: await new ManualStorage(clock).open({
      createIdentity: () => ({
        nodeId: id,
        clusterId: "c".repeat(32),
        instanceId: String(id).repeat(32),
        bootstrap: { logId: LOG_ORIGIN, members, outgoingVoters: undefined },
        joinedAt: 0 as LogIndex,
      }),
    }),
    stateMachine,
    stamps: kvStamps(stateMachine),
    connect: (parts) => {
      const metrics = { peersRefused: 0 };
      const admission = new PeerAdmission({ ...parts, logger: silentLogger, metrics });
      return { ...network.transport(id), admission };
    },
    clock,
    crc32,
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

  it("records the node's new address once all members support address records", async () => {
    const clock = new VirtualClock();
    const network = new VirtualNetwork(clock);
    const place = { address: "elsewhere:1", zone: "west" };
    const leader = await start(one, clock, network, place);
    const follower = await start(two, clock, network);
    await clock.advanceUntil(() => leader.driver.status().leaderReady);
    const shown = () => follower.driver.status().configuration.members[0];
    const own = follower.peers.admission.ownHeaders();
    leader.peers.admission.admitCaller(received({ ...own, "x-d-engine-feature-level": "4" }));
    await clock.advance(10_000);
    expect(shown()).toMatchObject({ address: "1:1" });
    leader.peers.admission.admitCaller(received(own));
    expect(await clock.advanceUntil(() => shown()?.address === place.address)).toBe(true);
    expect(shown()).toMatchObject(place);
    expect(follower.driver.leaderHint()).toEqual({ leaderId: one, address: place.address });
  });
});
