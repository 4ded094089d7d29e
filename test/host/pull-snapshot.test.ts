// @group processes
import { expect, it } from "vitest";
import { nodeId } from "../../src/base/ids.ts";
import { silentLogger } from "../../src/base/ports/logger.ts";
import { inspectSnapshot } from "../../src/member/backup/format/inspect-snapshot.ts";
import { pullSnapshot } from "../../src/member/server/peers/snapshot-puller.ts";
import { MemoryStorage } from "../../src/store/storage/memory/memory-storage.ts";
import { nodeClock } from "../../src/store/storage/node/node-clock.ts";
import { freePort } from "../../tools/harness/index.ts";
import { readyEngine } from "./engine-in.ts";

it("pullSnapshot downloads a real leader's state into a joining node's storage", async () => {
  const endpoint = `127.0.0.1:${await freePort()}`;
  const engine = await readyEngine({ listen: endpoint });
  await engine.client().put("k", "v");
  const { clusterId } = engine.identity;
  const opened = await new MemoryStorage(nodeClock).open({ createIdentity: () => engine.identity });
  const label = await pullSnapshot({
    endpoints: [endpoint],
    identity: { clusterId, nodeId: nodeId(2), instanceId: "2".repeat(32), featureLevel: 12 },
    snapshots: opened.snapshots!,
    logger: silentLogger,
  });
  const file = await opened.snapshots!.open(label!.lastIncluded);
  expect((await inspectSnapshot(file.pieces(1000))).store).toMatchObject({ revision: 1, keys: 1 });
  await file.close();
  await opened.close();
});
