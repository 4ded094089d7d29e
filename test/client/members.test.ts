// @group processes
import { expect, it } from "vitest";
import { nodeId } from "../../src/base/ids.ts";
import { connectAdmin } from "../../src/client/index.ts";
import { sharedState } from "../server/map-node.ts";
import { startTestServer } from "../server/test-server.ts";

it("reports the leader's member list even if a follower is asked first", async () => {
  await using leading = await startTestServer();
  await using behind = await startTestServer();
  const leader = leading.server.address;
  const follower = behind.server.address;
  // Each server calls itself node 1. The follower has not applied the latest membership change.
  const three = sharedState([leader, follower, "10.0.0.3:9081"]);
  Object.assign(leading.shared, three, { configurationIndex: 9 });
  const two = sharedState([follower, leader]);
  Object.assign(behind.shared, two, { configurationIndex: 7, leaderId: nodeId(2) });
  await using admin = connectAdmin([follower]);
  expect(await admin.members()).toMatchObject({ version: 9, members: { length: 3 } });
  // Without a leader, fall back to the follower's view.
  behind.shared.leaderId = undefined;
  await using alone = connectAdmin([follower]);
  expect(await alone.members()).toMatchObject({ version: 7, leaderId: undefined });
});
