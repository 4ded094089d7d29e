import type { AppProcess } from "../app-process.ts";
import type { Scene } from "../scene.ts";
import { type Change, changeOf } from "./history.ts";
import { SHARED_KEYS, type Writes } from "./writes.ts";

interface Read {
  readonly process: AppProcess;
  readonly tag: string | undefined;
  /** The key's newest revision that had been acknowledged when the read began. */
  readonly revisionMin: number;
}

/** Reads and watches the shared keys, and checks that no read is stale and no watch has a gap. */
export class Reads {
  readonly #scene: Scene;
  readonly #writes: Writes;
  readonly #reads: Read[] = [];
  readonly #watched = new Map<AppProcess, Change[]>();

  constructor(scene: Scene, writes: Writes) {
    this.#scene = scene;
    this.#writes = writes;
  }

  async run(process: AppProcess): Promise<void> {
    void this.#watch(process);
    while (await process.idle(process.nowMs < this.#scene.busyUntilMs ? 60 : 2_000)) {
      const key = process.system.random.pick(SHARED_KEYS);
      const revisionMin = this.#writes.acknowledged.get(key) ?? 0;
      const { outcome, value: tag } = await process.attempt("get", process.client.getString(key));
      if (outcome === "done") this.#reads.push({ process, tag, revisionMin });
    }
  }

  /** Says which watch has yet to see an acknowledged write. */
  get unfinished(): string | undefined {
    const revision = Math.max(0, ...this.#writes.acknowledged.values());
    for (const [process, seen] of this.#watched) {
      if (process.state === "running" && (seen.at(-1)?.revision ?? 0) < revision)
        return `the watch of ${process.name} has not reached revision ${revision}`;
    }
    return undefined;
  }

  check(history: readonly Change[], revisions: ReadonlyMap<string, number>): void {
    const scene = this.#scene;
    for (const { process, tag, revisionMin } of this.#reads) {
      const revision = tag === undefined ? 0 : revisions.get(tag);
      scene.count("reads");
      if (revision === undefined || revision < revisionMin)
        scene.report("freshness", `${process.name} read ${tag} after revision ${revisionMin}`);
    }
    const expected = history.filter(({ key }) => SHARED_KEYS.includes(key));
    for (const [process, seen] of this.#watched) {
      const wrong = seen.find(({ value }, at) => value !== expected[at]?.value);
      if (wrong !== undefined)
        scene.report("freshness", `the watch of ${process.name} got ${wrong.value} out of turn`);
    }
  }

  async #watch(process: AppProcess): Promise<void> {
    const seen: Change[] = [];
    this.#watched.set(process, seen);
    try {
      for await (const { events } of process.client.watch(
        { prefix: "shared/" },
        { fromRevision: 1 },
      ))
        seen.push(...events.map(changeOf));
    } catch (error) {
      if (this.#scene.removed !== process.system.machine) throw error;
    }
  }
}
