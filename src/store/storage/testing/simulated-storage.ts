import type { OpenStorageOptions } from "../../../raft/ports/storage-engine.ts";
import { FileStorage } from "../file-storage.ts";
import type { FileStorageOptions, FileStorageTuning } from "../storage-options.ts";
import { LogSession, openOptions } from "./log-session.ts";
import { ManualClock } from "./manual-clock.ts";
import { randomBytesOf, seededRandom } from "./seeded-random.ts";
import { SimulatedDisk, type SimulatedDiskOptions } from "./simulated-disk.ts";

type Tuning = FileStorageTuning & Pick<FileStorageOptions, "segmentBytesMin">;

/** A `FileStorage` on its own simulated disk. Most log tests use it. */
export class SimulatedStorage {
  readonly disk: SimulatedDisk;
  readonly clock = new ManualClock();
  readonly notices: string[] = [];
  readonly #tuning: Tuning;
  readonly #randomBytes: (count: number) => Uint8Array;

  constructor(
    seed: number,
    tuning: Tuning = {},
    disk: Pick<SimulatedDiskOptions, "schedule"> = {},
  ) {
    const random = seededRandom(seed);
    this.disk = new SimulatedDisk({ random, ...disk });
    this.#randomBytes = randomBytesOf(random);
    this.#tuning = { ...smallTuning, ...tuning };
  }

  /**
   * Opens `/data` as the current process, optionally with different settings. See
   * `FileStorage.open`.
   */
  async open(options: Partial<OpenStorageOptions> = {}, tuning: Tuning = {}): Promise<LogSession> {
    const storage = new FileStorage(this.options(tuning));
    const onNotice = (notice: string): void => {
      this.notices.push(notice);
    };
    return new LogSession(await storage.open(openOptions({ onNotice, ...options })));
  }

  /** Returns the storage options for the current process. */
  options(tuning: Tuning = {}): FileStorageOptions {
    return {
      ...this.#tuning,
      ...tuning,
      directory: "/data",
      fileSystem: this.disk.fileSystem,
      clock: this.clock,
      randomBytes: this.#randomBytes,
    };
  }

  /** Advances the clock past the idle timeout and waits for the resulting work. */
  async idle(): Promise<void> {
    this.clock.advance(1_000);
    await settled();
  }
}

/** Waits until all pending microtasks have run. */
export async function settled(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}

/** Keep segments small, because they live in memory and tests examine every byte. */
const smallTuning = { segmentBytes: 16 * 1024, batchBytesMax: 4 * 1024 };
