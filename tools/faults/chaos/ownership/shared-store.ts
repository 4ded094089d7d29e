import { existsSync, readFileSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../harness/index.ts";
import { type EngineOptions, EngineProcess } from "./engine-process.ts";

export interface Acknowledged {
  readonly key: string;
  readonly revision: number;
  /** When the write was started, by `machineMs`. */
  readonly beganMs: number;
}

/** Small segments, so that even a short run rolls and purges them. */
export const SETTINGS = {
  segmentBytes: 256 * 1024,
  valueBytesMax: 16 * 1024,
  snapshotEntries: 2_000,
  logTailBytes: 0,
};

/** Polls until `isDone`, or throws after 40 seconds. */
export async function soon(what: string, isDone: () => boolean): Promise<void> {
  await until(what, isDone, 40_000);
}

/** A store and its writer processes, from creation until its directory is deleted or moved. */
export class SharedStore implements AsyncDisposable {
  readonly name: string;
  readonly #journal: string;
  readonly #options: EngineOptions;
  readonly #all: EngineProcess[] = [];
  /** The writes that a restored store starts with. */
  readonly #inherited: readonly Acknowledged[];

  constructor(
    name: string,
    folder: string,
    options: EngineOptions,
    inherited: readonly Acknowledged[] = [],
  ) {
    this.name = name;
    this.#journal = join(folder, `${name}.journal`);
    this.#options = { ...options, settings: SETTINGS };
    this.#inherited = inherited;
  }

  get running(): readonly EngineProcess[] {
    return this.#all.filter(({ hasEnded }) => !hasEnded);
  }

  /** Starts a process and resolves with it once it is writing. */
  async add(options: Partial<EngineOptions> = {}): Promise<EngineProcess> {
    const added = new EngineProcess({ ...this.#options, ...options });
    const prefix = `${this.name}-${this.#all.push(added)}`;
    await added.call("start");
    await added.call("startWriting", prefix, this.#journal);
    return added;
  }

  /**
   * Returns the processes that have the log open. Scans twice, to exclude one that just closed it.
   */
  writers(): readonly EngineProcess[] {
    if (!existsSync(this.#options.dataDir)) return [];
    const directory = realpathSync(this.#options.dataDir);
    const isWriter = (each: EngineProcess): boolean => each.hasLogOpen(directory);
    return this.running.filter(isWriter).filter(isWriter);
  }

  acknowledged(): readonly Acknowledged[] {
    const text = existsSync(this.#journal) ? readFileSync(this.#journal, "utf8") : "";
    const own = text
      .split("\n")
      .slice(0, -1)
      .map((line) => {
        const [key = "", revision, beganMs] = line.split(" ");
        return { key, revision: Number(revision), beganMs: Number(beganMs) };
      });
    return [...this.#inherited, ...own];
  }

  /** Waits for another acknowledged write from every process. Throws if an engine has stopped. */
  async allWrite(): Promise<void> {
    const before = this.acknowledged().length;
    await soon(`every process of ${this.name} to write`, () => {
      const stopped = this.running.find(({ closed }) => closed !== undefined);
      if (stopped) throw new Error(`process ${stopped.pid} stopped: ${stopped.closed?.message}`);
      const writers = new Set(
        this.acknowledged()
          .slice(before)
          .map(({ key }) => key.split("/")[0]),
      );
      return this.running.every((each) =>
        writers.has(`${this.name}-${this.#all.indexOf(each) + 1}`),
      );
    });
  }

  /**
   * Checks that `reader` sees each acknowledged write exactly once, and that revisions are unique.
   */
  async verify(reader: EngineProcess): Promise<void> {
    const acknowledged = this.acknowledged();
    const versions = new Map(await reader.call("versions"));
    const wrong = acknowledged.find(({ key }) => versions.get(key) !== 1);
    if (wrong !== undefined) {
      const count = versions.get(wrong.key) ?? 0;
      throw new Error(`the acknowledged write of ${wrong.key} was applied ${count} times`);
    }
    if (new Set(acknowledged.map(({ revision }) => revision)).size < acknowledged.length) {
      throw new Error(`two writes to ${this.name} were acknowledged with the same revision`);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#all.map((each) => each.end("kill")));
  }
}
