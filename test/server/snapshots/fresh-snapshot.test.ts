// @group processes
import { describe, expect, it } from "vitest";
import { openStorage, withNode } from "../repair/offline-node.ts";
import { withDirectory } from "../repair/stored-files.ts";

describe("opening a snapshot on a node with checkpoints", () => {
  it("never returns one that is older than the last saved one, even if that was removed", () =>
    withDirectory(new Map(), async (dataDir) => {
      await (await openStorage(dataDir, undefined, true)).close();
      await withNode(dataDir, async ({ client, driver, snapshots }) => {
        await client.put("key", "old");
        const slowDownload = await driver.openSnapshot();
        await client.put("key", "new");
        const { lastIncluded } = await driver.saveSnapshot();
        await snapshots.removeUpTo!(lastIncluded.index);
        const file = await driver.openSnapshot();
        await Promise.all([file.close(), slowDownload.close()]);
        expect(file.label.lastIncluded.index).toBeGreaterThanOrEqual(lastIncluded.index);
      });
    }));
});
