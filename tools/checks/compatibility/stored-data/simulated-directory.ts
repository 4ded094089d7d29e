import { ManualStorage } from "../../../../src/member/node/driver/testing/manual-storage.ts";
import {
  type RunningKvNode,
  startKvNode,
} from "../../../../src/member/node/driver/testing/start-kv-node.ts";
import { VirtualClock } from "../../../../src/member/node/driver/testing/virtual-clock.ts";
import type { OpenStorageOptions } from "../../../../src/raft/ports/storage-engine.ts";
import { KvStateMachine } from "../../../../src/store/kv/kv-state-machine.ts";
import type { PageSizes } from "../../../../src/store/kv/pages/pager.ts";
import { FileStorage } from "../../../../src/store/storage/file-storage.ts";
import type { DiskOperation } from "../../../../src/store/storage/testing/disk-operation.ts";
import type { SimulatedDisk } from "../../../../src/store/storage/testing/simulated-disk.ts";
import { SimulatedStorage } from "../../../../src/store/storage/testing/simulated-storage.ts";
import { packedFiles } from "./packed-directory.ts";
import { SMALL } from "./stored-nodes.ts";

export type Crash = "kill" | "powerLoss";

/** A crash just before one of these leaves the same disk as a crash before the next operation. */
const passive = new Set<DiskOperation["kind"]>(["read", "readdir", "stat", "close", "lock"]);

/** A node that starts with a checkpoint keeps a leftover snapshot for a minute. */
const waitMsMax = 90_000;

/** A packed directory on a simulated disk, and the lone node that uses it. */
export class SimulatedDirectory {
  /** The number of operations that have changed or synced the disk since the node's start. */
  operations = 0;
  hasCrashed = false;
  readonly #storage: SimulatedStorage;
  #clock = new VirtualClock();
  #planned: { readonly crash: Crash; readonly operation: number } | undefined;

  constructor(packed: Uint8Array, seed: number) {
    const schedule = (operation: DiskOperation, run: () => void) => this.#schedule(operation, run);
    const tuning = { segmentBytes: SMALL.segmentBytes, batchBytesMax: SMALL.segmentBytes / 2 };
    this.#storage = new SimulatedStorage(seed, tuning, { schedule });
    const files = Object.entries(packedFiles(packed)).filter(([path]) => !path.startsWith("lock"));
    this.disk.restore(
      new Map(files.map(([path, text]) => [`/data/${path}`, Buffer.from(text!, "base64")])),
    );
  }

  get disk(): SimulatedDisk {
    return this.#storage.disk;
  }

  get format(): number {
    return JSON.parse(Buffer.from(this.disk.contentOf("/data/identity.json")).toString()).format;
  }

  filesIn(folder: string): readonly string[] {
    return this.disk.paths().filter((path) => path.startsWith(`/data/${folder}/`));
  }

  /** Crashes the next process at this operation, counting from 1. */
  planCrash(crash: Crash, operation: number): void {
    this.#planned = { crash, operation };
  }

  crash(crash: Crash): void {
    this.disk[crash]();
    this.hasCrashed = true;
    this.#planned = undefined;
  }

  /**
   * Resolves to the node once it leads, or to `undefined` if it crashes first. Without `sizes`, the
   * node ignores page files and keeps format 1, as the releases do.
   */
  async start(sizes?: Partial<PageSizes>): Promise<RunningKvNode | undefined> {
    const clock = new VirtualClock();
    [this.#clock, this.operations, this.hasCrashed] = [clock, 0, false];
    const files = new FileStorage({ ...this.#storage.options(), clock });
    const storage = Object.assign(new ManualStorage(clock), {
      open: (options: OpenStorageOptions) => files.open({ ...options, usesPages: !!sizes }),
    });
    const store = new KvStateMachine(undefined, sizes ?? {});
    const running = await this.settle(startKvNode({ clock, storage, store, hasSystemState: true }));
    if (running === undefined) return undefined;
    const { driver } = running.node;
    await this.until("the election", () => driver.readyLeader.current !== undefined);
    return this.hasCrashed ? undefined : running;
  }

  /** Runs the node until `promise` settles. Resolves to `undefined` if the node crashes first. */
  async settle<T>(promise: Promise<T>): Promise<T | undefined> {
    let isSettled = false;
    void Promise.allSettled([promise]).then(() => {
      isSettled = true;
    });
    await this.until("a call", () => isSettled);
    return isSettled ? await promise : undefined;
  }

  /** Runs the node until `done` returns true or the node crashes. */
  async until(what: string, done: () => boolean): Promise<void> {
    const isOver = await this.#clock.advanceUntil(() => this.hasCrashed || done(), waitMsMax);
    if (!isOver) throw new Error(`timed out waiting for ${what}`);
  }

  #schedule({ kind }: DiskOperation, run: () => void): void {
    if (passive.has(kind)) return queueMicrotask(run);
    // The delay lets the log's operations interleave with those of the conversion.
    this.#clock.setTimer(1, () => {
      if (++this.operations === this.#planned?.operation) this.crash(this.#planned.crash);
      run();
    });
  }
}
