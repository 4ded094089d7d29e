import { describe, expect, it } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import { commandEntries, testIdentity } from "../testing/log-session.ts";
import { seededRandom } from "../testing/seeded-random.ts";
import { SimulatedStorage, settled } from "../testing/simulated-storage.ts";
import { formatIdentity } from "./identity-file.ts";

const identityPath = "/data/identity.json";

async function usedDirectory(): Promise<SimulatedStorage> {
  const storage = new SimulatedStorage(1);
  const session = await storage.open();
  await session.persist({ entries: commandEntries(1, 4) });
  await session.opened.close();
  return storage;
}

describe("a data directory", () => {
  it("keeps the identity it was created with", async () => {
    const storage = await usedDirectory();
    const createIdentity = () => {
      throw new Error("createIdentity must not be called again");
    };
    const session = await storage.open({ createIdentity });
    expect(session.opened.identity).toEqual(testIdentity);
    expect(session.opened.identity.bootstrap).toHaveProperty("outgoingVoters");
  });

  it("stores its identity as readable JSON", async () => {
    const storage = await usedDirectory();
    const text = new TextDecoder().decode(storage.disk.contentOf(identityPath));
    expect(JSON.parse(text)).toMatchObject({
      format: 1,
      nodeId: 1,
      clusterId: testIdentity.clusterId,
    });
  });

  it("treats an identity file that predates joinedAt as belonging to an initial member", async () => {
    const storage = await usedDirectory();
    const { joinedAt: _, ...older } = testIdentity;
    const bytes = formatIdentity(older as typeof testIdentity);
    expect(new TextDecoder().decode(bytes)).not.toContain("joinedAt");
    storage.disk.replace(identityPath, bytes);
    const session = await storage.open();
    expect(session.opened.identity).toEqual({ ...testIdentity, joinedAt: 0 });
  });

  it("remembers the index of the entry that added the node", async () => {
    const storage = new SimulatedStorage(1);
    const joined = { ...testIdentity, joinedAt: 77 as typeof testIdentity.joinedAt };
    await (await storage.open({ createIdentity: () => joined })).opened.close();
    expect((await storage.open()).opened.identity).toEqual(joined);
  });

  it("detects a bit flip in any byte of the identity file", async () => {
    const storage = await usedDirectory();
    const image = storage.disk.contentOf(identityPath);
    for (let at = 0; at < image.length; at++) {
      storage.disk.flip(identityPath, at, 1 << (at % 7));
      await expect(storage.open(), `byte ${at}`).rejects.toMatchObject({
        code: "DATA_CORRUPTION",
        message: expect.stringContaining(identityPath),
      });
      storage.disk.replace(identityPath, image);
    }
    await storage.open();
  });

  it("rejects a truncated or empty identity file", async () => {
    const storage = await usedDirectory();
    const image = storage.disk.contentOf(identityPath);
    for (const length of [0, 1, 20, image.length - 1]) {
      storage.disk.replace(identityPath, image.slice(0, length));
      await expect(storage.open()).rejects.toMatchObject({ code: "DATA_CORRUPTION" });
    }
  });

  it("rejects a newer format without modifying any files", async () => {
    const storage = await usedDirectory();
    storage.disk.replace(identityPath, formatIdentity(testIdentity, 3));
    const before = storage.disk.paths().map((path) => storage.disk.contentOf(path));
    await expect(storage.open()).rejects.toMatchObject({
      code: "VERSION_MISMATCH",
      message: expect.stringMatching(/format 3.*up to 2.*unharmed/),
    });
    expect(storage.disk.paths().map((path) => storage.disk.contentOf(path))).toEqual(before);
  });

  it("does not create a new identity for an existing log", async () => {
    const storage = await usedDirectory();
    storage.disk.remove(identityPath);
    await expect(storage.open()).rejects.toMatchObject({
      code: "DATA_CORRUPTION",
      message: expect.stringContaining("identity is lost"),
    });
    const [log] = storage.disk.paths();
    // The same holds when the start of the log is also damaged.
    storage.disk.flip(log!, 3);
    await expect(storage.open()).rejects.toMatchObject({ code: "DATA_CORRUPTION" });
  });

  it("is rejected and left unmodified if it contains unrelated files", async () => {
    const storage = new SimulatedStorage(2);
    const { fileSystem } = storage.disk;
    await fileSystem.mkdir("/data");
    await fileSystem.open("/data/thesis.docx", { access: "create", durable: false });
    await expect(storage.open()).rejects.toMatchObject({
      code: "INVALID_REQUEST",
      message: expect.stringMatching(/^\/data holds 'thesis.docx'.*empty directory$/),
    });
    expect(storage.disk.paths()).toEqual(["/data/thesis.docx"]);
    expect(await fileSystem.readdir("/data")).toEqual(["thesis.docx"]);
  });

  it("can be a fresh mount point, and ignores unrelated files added later", async () => {
    const storage = new SimulatedStorage(3);
    const { fileSystem } = storage.disk;
    await fileSystem.mkdir("/data/lost+found");
    await fileSystem.open("/data/.keep", { access: "create", durable: false });
    const session = await storage.open();
    await session.opened.close();
    await fileSystem.open("/data/notes.txt", { access: "create", durable: false });
    await storage.open();
  });

  it.each(["EACCES", "EROFS"] as const)(
    "is rejected if it is not writable (%s), whether it is new or already exists",
    async (errno) => {
      const storage = await usedDirectory();
      const fresh = new SimulatedStorage(4);
      for (const unwritable of [storage, fresh]) {
        unwritable.disk.writeProtection = errno;
        await expect(unwritable.open()).rejects.toMatchObject({
          code: "STORAGE_PERMISSION_DENIED",
          message: expect.stringMatching(new RegExp(`/data.* failed: ${errno}; give this user`)),
        });
        unwritable.disk.writeProtection = undefined;
        await unwritable.open();
      }
    },
  );

  it("names the process that holds it when it is already in use", async () => {
    const storage = new SimulatedStorage(5);
    await storage.open();
    await expect(storage.open()).rejects.toMatchObject({
      code: "DATA_DIR_LOCKED",
      message: expect.stringMatching(/^\/data is in use by .*: stop that process/),
    });
  });

  it("is unlocked after a failed startup and after its process is killed", async () => {
    const storage = await usedDirectory();
    storage.disk.fail(({ kind }) => kind === "read", "EIO", 1);
    await expect(storage.open()).rejects.toBeInstanceOf(EngineError);
    await storage.open();
    storage.disk.kill();
    await storage.open();
  });
});

describe("a data directory that is being created", () => {
  it.each(["powerLoss", "kill"] as const)(
    "can still be opened after a crash (%s) at any step",
    async (crash) => {
      let steps = Number.POSITIVE_INFINITY;
      for (let crashAt = 1; crashAt < steps; crashAt++) {
        for (let seed = 0; seed < 3; seed++) {
          let operations = 0;
          const storage = new SimulatedStorage(seed * 1000 + crashAt, undefined, {
            schedule: (_, run) => {
              operations++;
              if (operations === crashAt) storage.disk[crash]();
              else queueMicrotask(run);
            },
          });
          const opening = storage.open();
          await Promise.race([opening, settledTwice()]);
          const isOpen = operations < crashAt;
          if (isOpen) steps = crashAt;
          operations = Number.NEGATIVE_INFINITY;
          if (isOpen) storage.disk[crash]();
          const session = await storage.open();
          await session.persist({ entries: commandEntries(1, 3) });
          storage.disk.powerLoss();
          expect((await storage.open()).log.recovered.last.index).toBe(2);
        }
      }
      expect(steps).toBeGreaterThan(20);
    },
  );
});

async function settledTwice(): Promise<void> {
  await settled();
  await settled();
}

describe("seededRandom", () => {
  it("returns the same sequence for the same seed, spread over [0, 1)", () => {
    const [a, b] = [seededRandom(7), seededRandom(7)];
    const numbers = Array.from({ length: 1000 }, () => a.next());
    expect(numbers).toEqual(Array.from({ length: 1000 }, () => b.next()));
    const mean = numbers.reduce((sum, number) => sum + number, 0) / numbers.length;
    expect(mean).toBeGreaterThan(0.45);
    expect(mean).toBeLessThan(0.55);
    expect(Math.min(...numbers)).toBeGreaterThanOrEqual(0);
    expect(Math.max(...numbers)).toBeLessThan(1);
  });
});
