import { randomBytes } from "node:crypto";
import { constants, readdirSync, readFileSync, statSync } from "node:fs";
import * as fs from "node:fs/promises";
import * as os from "node:os";
import * as path from "node:path";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { isWindows } from "../../../../tools/checks/platforms/skips.ts";
import { fileThreads } from "../../../platform/threads/file-calls.ts";
import { descriptors } from "../../../platform/threads/files.ts";
import type { FileSystem } from "../file-system.ts";
import { seededRandom } from "../testing/seeded-random.ts";
import { SimulatedDisk } from "../testing/simulated-disk.ts";
import { nodeFileSystem } from "./node-file-system.ts";

interface Place {
  readonly fileSystem: FileSystem;
  readonly root: string;
  readonly remove: () => Promise<void>;
}

async function realPlace(): Promise<Place> {
  const root = await fs.mkdtemp(path.join(os.tmpdir(), "d-engine-fs-"));
  return { fileSystem: nodeFileSystem, root, remove: () => fs.rm(root, { recursive: true }) };
}

async function simulatedPlace(): Promise<Place> {
  const { fileSystem } = new SimulatedDisk({ random: seededRandom(1) });
  await fileSystem.mkdir("/root");
  return { fileSystem, root: "/root", remove: async () => undefined };
}

describe.each([
  { name: "nodeFileSystem", make: realPlace },
  { name: "SimulatedDisk", make: simulatedPlace },
])("$name as a file system", ({ make }) => {
  let place: Place;

  beforeEach(async () => {
    place = await make();
  });

  afterEach(() => place.remove());

  it.each([true, false])(
    "reads back what was written, at any position (durable: %s)",
    async (durable) => {
      const { fileSystem, root } = place;
      const file = await fileSystem.open(`${root}/a`, { access: "create", durable });
      const source = Uint8Array.from({ length: 3000 }, (_, i) => i);
      await file.write(source, 100, 2100, 700);
      await file.sync();
      const target = new Uint8Array(2010).fill(1);
      expect(await file.read(target, 10, 2000, 700)).toBe(2000);
      expect(target.subarray(10)).toEqual(source.subarray(100, 2100));
      expect(target[9]).toBe(1);
      expect(await file.read(target, 0, 100, 2690)).toBe(10);
      expect(await file.read(target, 0, 100, 2700)).toBe(0);
      expect(await fileSystem.stat(`${root}/a`)).toMatchObject({ kind: "file", bytes: 2700 });
      await file.close();
      await file.close();
      await expect(file.read(target, 0, 1, 0)).rejects.toMatchObject({ code: "EBADF" });
    },
  );

  it("truncates an existing file when it is created again", async () => {
    const { fileSystem, root } = place;
    for (const bytes of [100, 0]) {
      const file = await fileSystem.open(`${root}/a`, { access: "create", durable: false });
      await file.write(new Uint8Array(bytes), 0, bytes, 0);
      await file.close();
      expect((await fileSystem.stat(`${root}/a`))?.bytes).toBe(bytes);
    }
  });

  it("renames over an existing file and unlinks files", async () => {
    const { fileSystem, root } = place;
    for (const name of ["a", "b"]) {
      const file = await fileSystem.open(`${root}/${name}`, { access: "create", durable: false });
      await file.write(new TextEncoder().encode(name), 0, 1, 0);
      await file.close();
    }
    await fileSystem.rename(`${root}/a`, `${root}/b`);
    await fileSystem.syncDirectory(root);
    expect(await fileSystem.readdir(root)).toEqual(["b"]);
    const file = await fileSystem.open(`${root}/b`, { access: "read", durable: false });
    const target = new Uint8Array(1);
    await file.read(target, 0, 1, 0);
    await file.close();
    expect(new TextDecoder().decode(target)).toBe("a");
    await fileSystem.unlink(`${root}/b`);
    expect(await fileSystem.readdir(root)).toEqual([]);
  });

  it("creates directories and their parents idempotently", async () => {
    const { fileSystem, root } = place;
    for (let round = 0; round < 2; round++) {
      await fileSystem.mkdir(`${root}/x/y/z`);
      expect(await fileSystem.stat(`${root}/x/y`)).toMatchObject({ kind: "directory" });
      expect(await fileSystem.readdir(`${root}/x/y`)).toEqual(["z"]);
    }
  });

  it("rejects with ENOENT for missing paths", async () => {
    const { fileSystem, root } = place;
    const absent = `${root}/absent`;
    const noEntry = { code: "ENOENT" };
    await expect(fileSystem.open(absent, { access: "read", durable: false })).rejects.toMatchObject(
      noEntry,
    );
    await expect(
      fileSystem.open(absent, { access: "readWrite", durable: true }),
    ).rejects.toMatchObject(noEntry);
    await expect(fileSystem.rename(absent, `${root}/b`)).rejects.toMatchObject(noEntry);
    await expect(fileSystem.unlink(absent)).rejects.toMatchObject(noEntry);
    await expect(fileSystem.readdir(absent)).rejects.toMatchObject(noEntry);
    expect(await fileSystem.stat(absent)).toBeUndefined();
  });
});

describe("nodeFileSystem.mkdir", () => {
  it.runIf(process.platform === "linux")(
    "rejects instead of looping forever where no directory can be created (needs /proc)",
    async () => {
      const noPlace = "/proc/d-engine-test";
      await expect(nodeFileSystem.mkdir(noPlace)).rejects.toMatchObject({ code: "ENOENT" });
      await expect(nodeFileSystem.mkdir(`${noPlace}/x/y`)).rejects.toMatchObject({
        code: "ENOENT",
      });
    },
  );

  it.each([
    { name: "C:\temp", cause: "a tab" },
    { name: "a/b\nc/d", cause: "a newline" },
    { name: "data\r", cause: "a carriage return" },
    { name: "C:\backups", cause: "a control character" },
    { name: "b\ufffdro", cause: "bytes that are not UTF-8" },
  ])("creates nothing if the path contains $cause", async ({ name, cause }) => {
    const { root, remove } = await realPlace();
    await expect(nodeFileSystem.mkdir(`${root}/${name}`)).rejects.toMatchObject({
      code: "INVALID_REQUEST",
      message: expect.stringContaining(`its path contains ${cause};`),
    });
    expect(await fs.readdir(root)).toEqual([]);
    await remove();
  });

  it("accepts such a directory if it exists, and creates others in it", async ({ skip }) => {
    skip(isWindows, "Windows allows no tab in a name");
    const { root, remove } = await realPlace();
    await fs.mkdir(`${root}/a\tb`);
    for (const below of ["", "/log"]) await nodeFileSystem.mkdir(`${root}/a\tb${below}`);
    expect(await fs.readdir(`${root}/a\tb`)).toEqual(["log"]);
    await remove();
  });

  it.each([
    { name: "a file", below: "", code: "EEXIST" },
    { name: "a path under a file", below: "/data", code: isWindows ? "EEXIST" : "ENOTDIR" },
  ])("rejects $name", async ({ below, code }) => {
    const { root, remove } = await realPlace();
    await fs.writeFile(`${root}/file`, "");
    await expect(nodeFileSystem.mkdir(`${root}/file${below}`)).rejects.toMatchObject({ code });
    await remove();
  });
});

describe("nodeFileSystem", () => {
  it("makes files readable only by their owner, because they contain all stored data", async ({
    skip,
  }) => {
    skip(isWindows, "Windows has no file modes");
    const { root, remove } = await realPlace();
    const file = await nodeFileSystem.open(`${root}/a`, { access: "create", durable: false });
    await file.close();
    expect((await fs.stat(`${root}/a`)).mode & 0o777).toBe(0o600);
    await remove();
  });
});

it.runIf(process.platform === "linux")(
  "nodeFileSystem ignores a directory that does not support sync (needs /proc)",
  async () => {
    await expect(nodeFileSystem.syncDirectory("/proc")).resolves.toBeUndefined();
  },
);

describe("durability in nodeFileSystem", () => {
  let folder: string;

  beforeEach(async () => {
    folder = await fs.mkdtemp(path.join(os.tmpdir(), "d-engine-sync-"));
  });

  afterEach(async () => {
    vi.restoreAllMocks();
    await fs.rm(folder, { recursive: true });
  });

  it.runIf(process.platform === "linux")(
    "opens only durable files with O_DSYNC (needs /proc)",
    async () => {
      for (const durable of [true, false]) {
        const name = path.join(folder, `durable-${durable}`);
        const file = await nodeFileSystem.open(name, { access: "create", durable });
        expect((openFlags(name) & constants.O_DSYNC) !== 0).toBe(durable);
        await file.close();
      }
    },
  );

  it("transfers more than a thread takes at once, and closes only after that", async () => {
    onTestFinished(fileThreads.hold(expect.unreachable as never));
    await expect.poll(() => fileThreads.isCold).toBe(false);
    const file = await nodeFileSystem.open(`${folder}/a`, { access: "create", durable: false });
    const source = randomBytes(5 << 20);
    const target = Buffer.alloc(source.length + 9);
    await file.write(source, 3, source.length, 100);
    const [count] = await Promise.all([file.read(target, 3, source.length, 100), file.close()]);
    expect(count).toBe(source.length - 3);
    expect(source.compare(target, 3, source.length, 3)).toBe(0);
  });

  it("calls fsync to sync a file", async () => {
    const fsync = vi.spyOn(descriptors, "fsync");
    const name = path.join(folder, "snapshot");
    const file = await nodeFileSystem.open(name, { access: "create", durable: false });
    await file.sync();
    await file.close();
    expect(fsync).toHaveBeenCalledOnce();
  });

  it("calls fsync to sync a directory", async () => {
    const fsync = vi.spyOn(descriptors, "fsync");
    await nodeFileSystem.syncDirectory(folder);
    expect(fsync).toHaveBeenCalledOnce();
  });
});

/** Returns the flags with which this process has a file open, as the kernel reports them. */
function openFlags(name: string): number {
  const { dev, ino } = statSync(name);
  for (const descriptor of readdirSync("/proc/self/fd")) {
    const found = statSync(`/proc/self/fd/${descriptor}`, { throwIfNoEntry: false });
    if (found?.dev !== dev || found.ino !== ino) continue;
    const info = readFileSync(`/proc/self/fdinfo/${descriptor}`, "utf8");
    return Number.parseInt(/^flags:\s*([0-7]+)$/m.exec(info)![1]!, 8);
  }
  throw new Error(`${name} is not open`);
}
