import type { EngineClient } from "d-engine";
import { workDone, workSince } from "../../src/base/work.ts";
import { EmbeddedEngine } from "../../src/host/embedded-engine.ts";
import { freeAddresses } from "../../tools/harness/index.ts";
import type { Remote, RemoteRequest } from "./remote-callers.ts";

/** The watch limit of the measured node. */
export const WATCHES_MAX = 40;

type WithoutAddress<Request> = Request extends unknown ? Omit<Request, "address"> : never;

/** A node prefilled with a given number of keys under `keys/`. */
export class ScaleStore {
  readonly keys: number;
  readonly engine: EmbeddedEngine;
  readonly client: EngineClient;
  readonly #dataDir: string;
  readonly #remote: Remote;
  #newestId = 1;
  #learner: number | undefined;

  private constructor(engine: EmbeddedEngine, dataDir: string, keys: number, remote: Remote) {
    this.#dataDir = dataDir;
    this.#remote = remote;
    this.engine = engine;
    this.client = engine.client();
    this.keys = keys;
  }

  static async open(dataDir: string, keys: number, remote: Remote): Promise<ScaleStore> {
    const [listen] = (await freeAddresses(1)) as [string];
    const engine = await EmbeddedEngine.start({
      dataDir,
      listen,
      watchesMax: WATCHES_MAX,
      requestTimeoutMs: 60_000,
      // Avoid snapshots, whose time would be charged to the measured call.
      snapshotEntries: 2 ** 40,
      snapshotLogBytes: 2 ** 40,
      logBytesMax: 2 ** 50,
    });
    await engine.waitReady({ timeoutMs: 60_000 });
    const store = new ScaleStore(engine, dataDir, keys, remote);
    await store.fill("keys", keys);
    return store;
  }

  /** Puts `count` keys under `folder/`, in concurrent batches. */
  async fill(folder: string, count: number): Promise<void> {
    const value = "v".repeat(20);
    for (let from = 0; from < count; from += fillBatchSize) {
      const length = Math.min(fillBatchSize, count - from);
      const puts = Array.from({ length }, (_, at) =>
        this.client.put(`${folder}/${numbered(from + at)}`, value),
      );
      await Promise.all(puts);
    }
  }

  /** Sends a request to this node through the remote caller. */
  async remote(request: WithoutAddress<RemoteRequest>): Promise<void> {
    await this.#remote.ask({ ...request, address: this.engine.address! });
  }

  /** Adds a learner and waits until it has caught up. */
  async addLearner(): Promise<void> {
    this.#newestId += 1;
    this.#learner = this.#newestId;
    await this.remote({ kind: "join", nodeId: this.#learner, dataDir: `${this.#dataDir}-learner` });
  }

  /** Removes the learner and disconnects the remote callers. */
  async disconnectAll(): Promise<void> {
    if (this.#learner !== undefined) await this.engine.admin.removeMember(this.#learner);
    this.#learner = undefined;
    await this.remote({ kind: "leave" });
  }

  async close(): Promise<void> {
    await this.disconnectAll();
    await this.engine.close();
  }
}

const fillBatchSize = 1_000;

export function numbered(n: number): string {
  return String(n).padStart(9, "0");
}

/** The cost of a call, across all threads of the process. */
export interface Cost {
  readonly cpuMicros: number;
  /** Keys, events and entries examined, plus KiB copied. */
  readonly steps: number;
  /** Whether a background snapshot skewed the measurement. */
  readonly hadSnapshot?: boolean;
}

/** Returns the mean cost of `calls` sequential calls. */
export async function costOf(calls: number, call: () => Promise<unknown>): Promise<Cost> {
  const work = workDone();
  const before = process.cpuUsage();
  for (let at = 0; at < calls; at++) await call();
  const { user, system } = process.cpuUsage(before);
  const done = workSince(work);
  const ofCalls = done.filter(([kind]) => kind !== "making a snapshot");
  const steps = ofCalls.reduce((sum, [, count]) => sum + count, 0);
  const hadSnapshot = ofCalls.length < done.length;
  return { cpuMicros: (user + system) / calls, steps: steps / calls, hadSnapshot };
}
