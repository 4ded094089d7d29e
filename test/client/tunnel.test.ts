// @group processes
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { EngineError } from "../../src/base/errors.ts";
import { resolveConnectOptions } from "../../src/client/connections/connect-options.ts";
import type { ConnectionPorts } from "../../src/client/connections/connection-ports.ts";
import { grpcPorts } from "../../src/client/connections/default-ports.ts";
import { withinCluster } from "../../src/client/connections/known-cluster.ts";
import { NodeConnections } from "../../src/client/connections/node-connections.ts";
import { withRelays } from "../../src/client/connections/relaying-channel.ts";
import { connect, type RemoteClient } from "../../src/client/index.ts";
import { connectOver } from "../../src/client/remote/connect.ts";
import { type GrpcServer, startGrpcServer } from "../../src/member/server/services/grpc-server.ts";
import type { Member } from "../../src/raft/membership/configuration.ts";
import { Http2Channel } from "../../src/wire/rpc/client/http2-channel.ts";
import { freePort } from "../../tools/harness/index.ts";
import { MapNode, publishMembers, type SharedState, sharedState } from "../server/map-node.ts";

const answerBytesMax = 64 * 1024 * 1024;

let shared: SharedState;
let leader: MapNode;
let servers: GrpcServer[];
let leaderAddress: string;
let tunnel: string;

beforeEach(async () => {
  leaderAddress = `127.0.0.1:${await freePort()}`;
  tunnel = `127.0.0.1:${await freePort()}`;
  shared = sharedState([leaderAddress, tunnel]);
  leader = new MapNode(1, shared);
  servers = await Promise.all([
    startGrpcServer({ node: leader, listen: leaderAddress, drainTimeoutMs: 200 }),
    startGrpcServer({ node: new MapNode(2, shared), listen: tunnel, drainTimeoutMs: 200 }),
  ]);
});

afterEach(async () => {
  await Promise.all(servers.map((server) => server.close()));
});

/** Connects a client that cannot reach the leader's address. */
async function connected(session: boolean): Promise<RemoteClient> {
  const nowhere = `127.0.0.1:${await freePort()}`;
  const ports: ConnectionPorts = {
    ...grpcPorts({ answerBytesMax }),
    openChannel: (address) =>
      new Http2Channel(address === leaderAddress ? nowhere : address, { answerBytesMax }),
  };
  const reaching = withinCluster(withRelays(ports));
  const options = { session, timeoutMs: 2_000 };
  const transport = new NodeConnections(resolveConnectOptions([tunnel], options), reaching);
  return await connectOver({ transport, ...reaching }, [tunnel], options);
}

describe.each([true, false])(
  "a client that can reach only one follower (operation stream: %s)",
  (session) => {
    it("writes to and reads from the leader through that follower", async () => {
      await using client = await connected(session);
      await client.put("k", "v");
      expect(await client.getString("k")).toBe("v");
      const large = new Uint8Array(3 * 1024 * 1024).fill(7);
      await client.put("large", large);
      expect(await client.get("large")).toEqual(large);
      expect(leader.seen.map(({ kind }) => kind)).toEqual(["write", "read", "write", "read"]);
    });

    it("receives the leader's error for a rejected write", async () => {
      await using client = await connected(session);
      const refusal = new EngineError("DISK_FULL", "the disk is full");
      leader.refusal = refusal;
      await expect(client.put("k", "v")).rejects.toMatchObject({
        code: "DISK_FULL",
        outcome: "rejected",
        message: expect.stringContaining("the disk is full"),
      });
    });

    it("gets a definite rejection if the follower cannot reach the leader either", async () => {
      await using client = await connected(session);
      await servers[0]?.close();
      await expect(client.put("k", "v")).rejects.toMatchObject({ outcome: "rejected" });
      expect(leader.seen).toEqual([]);
    });

    it("gets an unknown outcome if a relayed response is lost", async () => {
      await using client = await connected(session);
      leader.hangs = true;
      const put = client.put("k", "v");
      await expect.poll(() => leader.seen).toHaveLength(1);
      await servers[0]?.close();
      await expect(put).rejects.toMatchObject({ outcome: "unknown" });
    });
  },
);

it("keeps using a member's old address if the new one is unreachable from the client", async () => {
  const options = { timeoutMs: 2_000, session: false };
  await using client = await connect([leaderAddress], options);
  const [one, two] = shared.members as [Member, Member];
  for (const { id } of [two, one]) {
    shared.leaderId = id;
    await client.put("leader", `${id}`);
  }
  publishMembers(shared, [one, { ...two, address: `127.0.0.1:${await freePort()}` }]);
  await client.listMembers();
  await servers[0]?.close();
  shared.leaderId = two.id;
  await client.put("k", "v");
  expect(await client.getString("k")).toBe("v");
});
