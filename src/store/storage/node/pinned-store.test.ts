import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { thisPlatform } from "../../../platform/this-platform.ts";
import { PinnedDirectory } from "./pinned-directory.ts";
import { PinnedStore } from "./pinned-store.ts";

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
  it("accepts a new identity while the member is replacing its outdated files", async () => {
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

describe("an identity file that a virus scanner holds", () => {
  /** Returns a function that ends the scan. */
  function scan() {
    const spy = vi.spyOn(thisPlatform(), "whenFreeSync").mockImplementation(() => {
      throw Object.assign(new Error("resource busy or locked"), { code: "EBUSY" });
    });
    onTestFinished(() => spy.mockRestore());
    return () => spy.mockRestore();
  }

  it("is pinned at once, and read by the first check after the scan", async () => {
    const endScan = scan();
    const { store, putIdentity } = await pinned();
    store.assertUnchanged();
    endScan();
    store.assertUnchanged();
    putIdentity("ours", "second");
    expect(() => store.assertUnchanged()).not.toThrow();
  });

  it("counts as lost if it is replaced before it could be read", async () => {
    const endScan = scan();
    const { store, putIdentity } = await pinned();
    endScan();
    putIdentity("ours", "second");
    expect(() => store.assertUnchanged()).toThrow(lost);
  });

  it("is not taken for another store's when it has replaced the pinned one", async () => {
    const { store, putIdentity } = await pinned();
    putIdentity("ours", "second");
    const endScan = scan();
    expect(() => store.assertUnchanged()).toThrow(/EBUSY; another program is using it/);
    endScan();
    expect(() => store.assertUnchanged()).not.toThrow();
  });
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
