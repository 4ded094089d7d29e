import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { SharedConfig } from "d-engine";
import { CalledProcess } from "../../../harness/index.ts";
import { type Growth, growthsOf, KIB, type Limits, MIB } from "./growth.ts";
import { type Census, compareCensuses, readCensus } from "./heap-census.ts";
import type { MeasuredProcess } from "./measured-process.ts";
import { OPERATIONS, type OperationName } from "./operations.ts";
import { MEASURED_ENVIRONMENT, type Usage } from "./read-usage.ts";

export type KindName = OperationName | "guests";
export const KIND_NAMES = ["guests", ...Object.keys(OPERATIONS)] as readonly KindName[];

/** The visitor opens and closes engines. The other two keep theirs. */
const roles = ["host", "guest", "visitor"] as const;
type Role = (typeof roles)[number];

/** The host's page cache holds other pages each time, and its log other entries. */
const objectBytesMax = { host: 192 * KIB, guest: 64 * KIB, visitor: 32 * KIB };
/**
 * These kinds ignore the scale. The host keeps a guest's session for a minute, and the names of
 * 4,096 uploads, so more of them would look like a leak.
 */
const [visits, kills] = [30, 4];
const script = join(import.meta.dirname, "measured-main.ts");

/** Runs rounds of operations in processes that share a directory, and measures what stays behind. */
export class LeakCheck implements AsyncDisposable {
  readonly #folder: string;
  readonly #processes: Readonly<Record<Role, CalledProcess<MeasuredProcess>>>;
  #censuses: readonly Census[] | undefined;

  constructor(folder: string) {
    this.#folder = folder;
    mkdirSync(folder, { recursive: true });
    const [host, guest, visitor] = roles.map((role) => this.#spawn(role));
    this.#processes = { host: host!, guest: guest!, visitor: visitor! };
  }

  /** Starts the engines, and runs each kind until its modules are loaded and its pools are full. */
  async warmUp(kinds = KIND_NAMES): Promise<void> {
    await this.#processes.host.call("start");
    await this.#processes.guest.call("start");
    await this.#round(kinds, 0.5);
  }

  /** Call this before `measureHeap`, whose snapshots would disturb the measurement. */
  async measureOutside(kinds = KIND_NAMES, scale = 1): Promise<Growth[]> {
    const read = () => Promise.all(roles.map((role) => this.#processes[role].call("readUsage")));
    const before = await read();
    const counts = await this.#round(kinds, scale);
    const after = await read();
    return roles.flatMap((role, at) =>
      counts[role]
        ? growthsOf(
            `the ${role}`,
            outsideLimits(before[at]!, after[at]!),
            [[before[at]!], [after[at]!]],
            counts[role],
          )
        : [],
    );
  }

  async measureHeap(kinds = KIND_NAMES, scale = 1): Promise<Growth[]> {
    const before = this.#censuses ?? (await this.#takeCensuses());
    const counts = await this.#round(kinds, scale);
    const after = await this.#takeCensuses();
    return roles.flatMap((role, at) => {
      const [what, limit, operations] = [
        `objectBytes of the ${role}`,
        objectBytesMax[role],
        counts[role],
      ];
      return operations
        ? { what, limit, operations, ...compareCensuses(before[at]!, after[at]!) }
        : [];
    });
  }

  async plantLeak(): Promise<void> {
    for (const role of roles) await this.#processes[role].call("plantLeak");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(roles.map((role) => this.#processes[role].kill()));
    rmSync(this.#folder, { recursive: true });
  }

  /** Resolves to the number of operations in which each process has taken part. */
  async #round(kinds: readonly KindName[], scale: number): Promise<Record<Role, number>> {
    const { host, guest, visitor } = this.#processes;
    const counts = { host: 0, guest: 0, visitor: 0 };
    this.#censuses = undefined;
    for (const kind of kinds) {
      if (kind === "guests") {
        await Promise.all([visitor.call("visit", visits), this.#killGuests()]);
        counts.visitor += visits;
        counts.host += visits + kills;
      } else {
        const count = Math.ceil(OPERATIONS[kind].count * (kind === "backups" ? 1 : scale));
        await Promise.all([host, guest].map((one) => one.call("run", kind, count)));
        counts.guest += count;
        counts.host += 2 * count;
      }
    }
    await host.call("settle");
    return counts;
  }

  async #killGuests(): Promise<void> {
    for (let done = 0; done < kills; done++) {
      await using victim = this.#spawn("victim");
      await victim.call("start");
      await victim.call("hold");
    }
  }

  /** One process at a time, so that none has a call in flight while the host is blocked. */
  async #takeCensuses(): Promise<readonly Census[]> {
    const file = join(this.#folder, "heap.heapsnapshot");
    const censuses: Census[] = [];
    for (const role of roles) {
      await this.#processes[role].call("writeSnapshot", file);
      censuses.push(readCensus(file));
    }
    this.#censuses = censuses;
    return censuses;
  }

  #spawn(name: Role | "victim"): CalledProcess<MeasuredProcess> {
    const config: SharedConfig = {
      dataDir: join(this.#folder, "data"),
      mayHost: name === "host",
      // Small limits, which the warm-up reaches.
      cacheBytes: MIB,
      segmentBytes: 4 * MIB,
      backupTo: join(this.#folder, "backups"),
      backupKey: "the secret of the leak check",
      backupLagMs: 1_000,
      backupsKept: 2,
      // A busy machine must not fail the check.
      requestTimeoutMs: 60_000,
    };
    return new CalledProcess({
      script,
      // A background thread would still be unmapping freed pages while the memory is measured.
      execArgs: ["--expose-gc", "--single-threaded-gc"],
      env: { ...process.env, ...MEASURED_ENVIRONMENT },
      args: [name, JSON.stringify(config)],
    });
  }
}

/** Buffers come from pools, the compilers keep some memory, and two pools have four threads each. */
function outsideLimits(before: Usage, after: Usage): Limits<Usage> {
  const newThreads = Math.max(0, (after.threads ?? 0) - (before.threads ?? 0));
  const nativeBytes = (6 + 10 * newThreads) * MIB;
  return { bufferBytes: 3 * MIB, nativeBytes, descriptors: 2, threads: 8 };
}
