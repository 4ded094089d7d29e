// @group processes
import { once } from "node:events";
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import {
  formatLeaseList,
  type ListHeader,
  ownHeader,
} from "../../../src/member/server/local/lease-list.ts";
import {
  hasOlderProcesses,
  objectionOfOlderProcesses,
} from "../../../src/member/server/local/older-processes.ts";
import { Presence } from "../../../src/member/server/local/presence.ts";
import { LOCK_NAME } from "../../../src/store/storage/directory/data-directory.ts";
import { type LocalSystem, localSystem } from "../../../src/store/storage/node/local-system.ts";
import { OwnedDirectory } from "../../../src/store/storage/node/owned-directory.ts";

const idOf020 = "0123456789abcdef";
const idOf030 = "g0123456789abcdef";

let dataDir: string;
let lockDirectory: string;
beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), "older-"));
  lockDirectory = join(dataDir, LOCK_NAME);
  mkdirSync(lockDirectory);
  return () => rmSync(dataDir, { recursive: true });
});

const hasOlder = (system: Partial<LocalSystem> = {}): Promise<boolean> =>
  hasOlderProcesses(lockDirectory, { ...localSystem, ...system });

/** Returns a function that closes the socket and leaves its file behind, as a killed process does. */
async function liveGuest(id: string): Promise<() => Promise<unknown>> {
  const server = createServer((socket) => socket.destroy());
  await once(server.listen(join(lockDirectory, "new")), "listening");
  onTestFinished(() => void server.close());
  renameSync(join(lockDirectory, "new"), join(lockDirectory, `${id}.guest`));
  return () => once(server.close(), "close");
}

async function writeList(id: string, header: Partial<ListHeader> = {}): Promise<void> {
  const list = formatLeaseList({ ...(await ownHeader(localSystem)), label: "old", ...header }, [1]);
  writeFileSync(join(lockDirectory, `${id}.leases`), list);
}

/** Leaves a pointer to a socket that has been deleted, which says nothing about its owner. */
function unreachableGuest(id: string): void {
  writeFileSync(join(lockDirectory, `${id}.guest`), join(dataDir, "deleted"));
}

function failingWith(code: string): () => Promise<never> {
  return () => Promise.reject(Object.assign(new Error(code), { code }));
}

describe.skipIf(process.platform !== "linux")("hasOlderProcesses (needs Unix sockets)", () => {
  it.each([
    { release: "0.2.0", id: idOf020 },
    { release: "0.3.0", id: idOf030 },
  ])("counts a process of $release until it is killed", async ({ id }) => {
    const kill = await liveGuest(id);
    expect(await hasOlder()).toBe(true);
    await kill();
    expect(await hasOlder()).toBe(false);
  });

  it("never counts a process of this release, even before it has written its list", async () => {
    const presence = await Presence.show(lockDirectory);
    onTestFinished(() => presence.close());
    expect(await hasOlder()).toBe(false);
    presence.introduce(() => "a command", false);
    expect(await hasOlder()).toBe(false);
  });

  it("ignores a process that exited with leases, even if its pid is in use again", async () => {
    writeFileSync(join(lockDirectory, `${idOf030}.guest`), "");
    await writeList(idOf030);
    expect(await hasOlder()).toBe(false);
  });

  it("ignores a process that leaves during the check", async () => {
    const readdir = async () => [`${idOf030}.guest`];
    const files = { ...localSystem.files, readdir } as unknown as LocalSystem["files"];
    expect(await hasOlder({ files })).toBe(false);
  });

  it("counts an unreachable process unless its pid proves that it has exited", async () => {
    unreachableGuest(idOf030);
    expect(await hasOlder({ processExists: () => false })).toBe(true);
    await writeList(idOf030, { pidNamespace: "another container" });
    expect(await hasOlder({ processExists: () => false })).toBe(true);
    await writeList(idOf030);
    expect(await hasOlder({ processExists: () => true })).toBe(true);
    expect(await hasOlder({ processExists: () => false })).toBe(false);
  });

  it.each(["readdir", "lstat"])("resolves to true if %s fails", async (call) => {
    writeFileSync(join(lockDirectory, `${idOf030}.guest`), "");
    const files = { ...localSystem.files, [call]: failingWith("EMFILE") };
    expect(await hasOlder({ files })).toBe(true);
  });

  it("checks an owned directory before and while it is locked", async () => {
    rmSync(lockDirectory, { recursive: true });
    const owned = new OwnedDirectory(dataDir);
    onTestFinished(await owned.pin());
    const check = () => hasOlderProcesses(`${owned.path}/${LOCK_NAME}`, owned.system);
    expect(await check()).toBe(false);
    mkdirSync(lockDirectory);
    const outcome = await owned.fileSystem.lock(lockDirectory);
    if (outcome.kind !== "locked") throw new Error("the directory is already locked");
    try {
      expect(await check()).toBe(false);
      await liveGuest(idOf030);
      expect(await check()).toBe(true);
    } finally {
      await outcome.lock.release();
    }
  });
});

describe.skipIf(process.platform !== "linux")("objectionOfOlderProcesses", () => {
  const codeAt = (level: number) =>
    objectionOfOlderProcesses(level, lockDirectory, localSystem)?.code;

  it("refuses additions, but not exchanges, beside a process of 0.5.0", async () => {
    const presence = await Presence.show(lockDirectory);
    onTestFinished(() => presence.close());
    expect(codeAt(12)).toBeUndefined();
    await liveGuest("g123456789abcdefx");
    expect([codeAt(11), codeAt(12)]).toEqual([undefined, "VERSION_MISMATCH"]);
  });

  it("refuses additions if it cannot list the processes", () => {
    rmSync(lockDirectory, { recursive: true });
    expect(codeAt(12)).toBeUndefined();
    writeFileSync(lockDirectory, "");
    expect(codeAt(12)).toBe("VERSION_MISMATCH");
  });
});
