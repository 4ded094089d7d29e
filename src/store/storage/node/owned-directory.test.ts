import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import { commandEntries, LogSession, openOptions } from "../testing/log-session.ts";
import { awaitHolderExit } from "./lock-holder.ts";
import { nodeFileStorage } from "./open-file-storage.ts";
import { type DirectoryClaim, OwnedDirectory } from "./owned-directory.ts";

const lost = { code: "DATA_DIR_LOST" };

let path: string;
beforeEach(() => {
  const root = mkdtempSync(join(tmpdir(), "owned-"));
  path = join(root, "data");
  return () => rmSync(root, { recursive: true });
});

async function open(claim: DirectoryClaim = {}) {
  const { fileSystem } = new OwnedDirectory(path, claim);
  const opened = await nodeFileStorage(path, { fileSystem, segmentBytes: 4096 }).open(
    openOptions(),
  );
  onTestFinished(() => opened.close());
  const session = new LogSession(opened);
  await expect.poll(() => session.log.bytes, { interval: 2 }).toBe(2 * 4096);
  return { session, fileSystem };
}

it("knows no free space of a lost directory on a system that checks each path", () => {
  const owned = new OwnedDirectory(path);
  vi.spyOn(owned, "resolve").mockImplementation(() => {
    throw new EngineError("DATA_DIR_LOST", "moved");
  });
  expect(owned.fileSystem.freeBytes(path)).toBeUndefined();
});

describe.skipIf(process.platform !== "linux")("OwnedDirectory (needs /proc)", () => {
  it("stays locked even when no other process can find the holder's socket", async () => {
    await open();
    // The holder sees its socket as present, and so does not restore it.
    const [socket = ""] = readdirSync(join(path, "lock")).filter((name) =>
      /^[0-9a-f]+$/.test(name),
    );
    rmSync(join(path, "lock", socket));
    mkdirSync(join(path, "lock", socket));
    await expect(open()).rejects.toMatchObject({ code: "DATA_DIR_LOCKED" });
  });

  it("fails a write to a deleted file and notifies processes waiting for the lock", async () => {
    const { session } = await open();
    const exit = awaitHolderExit(join(path, "lock"), new AbortController().signal);
    await expect(open()).rejects.toMatchObject({ code: "DATA_DIR_LOCKED" });
    await session.persist({ entries: commandEntries(1, 2) });
    rmSync(join(path, "log", "0000000000000001.log"));
    await expect(session.persist({ entries: commandEntries(2, 3) })).rejects.toMatchObject(lost);
    await session.opened.close();
    expect(await exit).toEqual({ kind: "lost", message: session.failures[0]?.message });
  });

  it("leaves a recoverable log when the prepared next segment is deleted", async () => {
    const { session } = await open();
    rmSync(join(path, "log", "0000000000000002.log"));
    const fill = async (): Promise<never> => {
      for (let index = 1; ; index++)
        await session.persist({ entries: commandEntries(index, index + 1) });
    };
    await expect(fill()).rejects.toMatchObject(lost);
    await session.opened.close();
    expect((await open()).session.log.recovered.last.index).toBe(session.persistedTo);
  });

  it("creates no files in another directory that has replaced it at the same path", async () => {
    const { fileSystem } = await open();
    renameSync(path, `${path}.old`);
    mkdirSync(path);
    await (await fileSystem.open(`${path}/new`, { access: "create", durable: false })).close();
    expect(readdirSync(path)).toEqual([]);
  });

  it("does not create a store when an existing one is expected", async () => {
    mkdirSync(path);
    await expect(open({ needsStore: true })).rejects.toMatchObject(lost);
    expect(readdirSync(path)).toEqual(["lock"]);
  });
});
