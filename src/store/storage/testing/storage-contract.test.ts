import * as fs from "node:fs/promises";
import * as os from "node:os";
import * as path from "node:path";
import { describe } from "vitest";
import { FileStorage } from "../file-storage.ts";
import { MemoryStorage } from "../memory/memory-storage.ts";
import { nodeClock } from "../node/node-clock.ts";
import { nodeFileStorage } from "../node/open-file-storage.ts";
import type { LogStoreFixture } from "./contract-tools.ts";
import { describeLogStore } from "./describe-log-store.ts";
import { describeSnapshotStore } from "./describe-snapshot-store.ts";
import { ManualClock } from "./manual-clock.ts";
import { randomBytesOf, seededRandom } from "./seeded-random.ts";
import { SimulatedDisk } from "./simulated-disk.ts";

/** Small segments, so that even small tests roll a few times. */
const tuning = { segmentBytes: 16 * 1024, batchBytesMax: 4 * 1024 };

async function memoryStorage(): Promise<LogStoreFixture> {
  const storage = new MemoryStorage(nodeClock);
  return { storage: () => storage, crash: () => storage.crash(), dispose: async () => undefined };
}

async function realFiles(): Promise<LogStoreFixture> {
  const directory = await fs.mkdtemp(path.join(os.tmpdir(), "d-engine-log-"));
  return {
    storage: () => nodeFileStorage(path.join(directory, "data"), tuning),
    crash: undefined,
    dispose: () => fs.rm(directory, { recursive: true }),
  };
}

let seed = 1;

async function simulatedDisk(crash: (disk: SimulatedDisk) => void): Promise<LogStoreFixture> {
  const random = seededRandom(seed++);
  const disk = new SimulatedDisk({ random });
  const clock = new ManualClock();
  return {
    storage: () =>
      new FileStorage({
        ...tuning,
        directory: "/data",
        fileSystem: disk.fileSystem,
        clock,
        randomBytes: randomBytesOf(random),
      }),
    crash: () => crash(disk),
    dispose: async () => undefined,
  };
}

for (const describeStore of [describeLogStore, describeSnapshotStore]) {
  describeStore("MemoryStorage with a real clock", memoryStorage);
  describeStore("FileStorage on real files", realFiles);
  describe.each([
    { name: "killed", crash: (disk: SimulatedDisk) => disk.kill() },
    { name: "after a power loss", crash: (disk: SimulatedDisk) => disk.powerLoss() },
  ])("$name", ({ crash }) => {
    describeStore("FileStorage on a simulated disk", () => simulatedDisk(crash));
  });
}
