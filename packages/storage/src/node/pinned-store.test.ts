import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { isWine } from "../../../../tools/checks/platforms/skips.js";
import { PinnedDirectory } from "./pinned-directory.js";
import { PinnedStore } from "./pinned-store.js";

const lost = expect.objectContaining({ code: "DATA_DIR_LOST" });

async function pinned() {
  const path = mkdtempSync(join(tmpdir(), "pinned-"));
  const putIdentity = (clusterId: string, instanceId: string): void => {
    writeFileSync(join(path, "new"), JSON.stringify({ clusterId, instanceId }));
    renameSync(join(path, "new"), join(path, "identity.json"));
  };
  putIdentity("ours", "first");
  const directory = await PinnedDirectory.open(path);
  const store = new PinnedStore(directory);
  onTestFinished(() => {
    store.close();
    directory.close();
    rmSync(path, { recursive: true, force: true });
  });
  return { path, directory, store, putIdentity };
}

describe("PinnedStore", () => {
  it("accepts a new identity while the member is replacing its outdated files", async ({
    skip,
  }) => {
    skip(isWine, "Wine reuses the IDs of deleted files, unlike NTFS");
    const { path, store, putIdentity } = await pinned();
    writeFileSync(join(path, "exchange.json"), "");
    rmSync(join(path, "identity.json"));
    expect(() => store.assertUnchanged()).not.toThrow();
    putIdentity("ours", "second");
    rmSync(join(path, "exchange.json"));
    expect(() => store.assertUnchanged()).not.toThrow();
    putIdentity("ours", "second");
    expect(() => store.assertUnchanged()).toThrow(lost);
  });

  it.each([
    { what: "another cluster", clusterId: "theirs", instanceId: "second" },
    { what: "a restored copy", clusterId: "ours", instanceId: "first" },
  ])(
    "reports the store as lost when its identity is replaced by that of $what",
    async ({ clusterId, instanceId }) => {
      const { store, putIdentity } = await pinned();
      putIdentity(clusterId, instanceId);
      expect(() => store.assertUnchanged()).toThrow(lost);
    },
  );
});

describe("PinnedDirectory", () => {
  it("refuses to open a directory that has replaced the expected one", async () => {
    const { path, directory } = await pinned();
    const other = mkdtempSync(join(tmpdir(), "pinned-"));
    rmSync(path, { recursive: true });
    await expect(PinnedDirectory.open(path, directory)).rejects.toEqual(lost);
    renameSync(other, path);
    await expect(PinnedDirectory.open(path, directory)).rejects.toEqual(lost);
  });
});
