import type { CallOptions, EngineError } from "d-engine";
import type { AppProcess, Result } from "../app-process.ts";
import type { Scene } from "../scene.ts";
import { EPOCH_MS } from "../system/timers.ts";
import type { Change } from "./history.ts";
import { QUEUE_NAME } from "./jobs.ts";

/** The keys that all processes put. Each value is the tag of its write. */
export const SHARED_KEYS = ["shared/a", "shared/b"];
/** More than the store searches before it makes a write wait for their expiry. */
const backlogKeys = 10_000;
/** More than a guest may have in flight. */
const floodWrites = 1_300;

interface Write {
  readonly tag: string;
  readonly kind: "put" | "delete" | "txn" | "add";
  readonly process: AppProcess;
  /** For a delete, the put that has created its key. */
  readonly undoes: Write | undefined;
  readonly sentMs: number;
  outcome: Result<unknown>["outcome"];
}

/** Sends writes without awaiting them, and checks that each takes effect once and in its place. */
export class Writes {
  /** For each shared key, the newest revision that has been acknowledged. */
  readonly acknowledged = new Map<string, number>();
  readonly #scene: Scene;
  readonly #all: Write[] = [];
  /** For each process, the place of the last write that it gave up while that may have been on its way. */
  readonly #lastAbandoned = new Map<AppProcess, number>();

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  /** The data of the jobs whose addition was acknowledged. */
  get addedJobs(): string[] {
    const added = this.#all.filter(({ kind, outcome }) => kind === "add" && outcome === "done");
    return added.map(({ tag }) => tag);
  }

  async run(process: AppProcess): Promise<void> {
    const { client, library, system } = process;
    const { random } = system;
    const jobs = library.queue<string>(client, QUEUE_NAME);
    const weights = { put: 4, entry: 2, txn: 1, add: random.pick([0, 2]) };
    const entries: Write[] = [];
    const sendOne = (): Promise<unknown> => {
      const kind = random.weighted(weights);
      if (kind === "add") return this.#send(process, "add", (tag) => jobs.add(tag));
      if (kind === "entry") return this.#putOrDelete(process, entries);
      const key = random.pick(SHARED_KEYS);
      return this.#send(process, kind, async (tag, options) => {
        const { revision } = await (kind === "put"
          ? client.put(key, tag, options)
          : client.txn().then({ kind: "put", key, value: tag }).commit(options));
        this.acknowledged.set(key, Math.max(revision, this.acknowledged.get(key) ?? 0));
      });
    };
    while (await process.idle(3_000)) {
      // Around an event, the pauses grow, so that writes meet each phase of a takeover.
      let pauseMs = random.logUniform(0.2, 5);
      do {
        const length = this.#scene.floods ? floodWrites : random.between(1, 4);
        this.#scene.floods = false;
        const burst = Promise.all(Array.from({ length }, sendOne));
        if (random.chance(0.15)) await burst;
        await process.sleep(pauseMs);
        pauseMs *= random.uniform(1, 4);
      } while (process.isActive && process.nowMs < this.#scene.busyUntilMs);
    }
  }

  /** Clears a cache whose entries have just expired, and then marks it as cleared. */
  async afterBacklog(process: AppProcess): Promise<void> {
    const { client } = process;
    const expiresAt = Math.floor(EPOCH_MS + process.nowMs) + 1_000;
    const puts = Array.from({ length: backlogKeys }, (_, at) => {
      return { kind: "put", key: `cache/${at}`, value: "", expiresAt } as const;
    });
    await process.attempt(
      "txn",
      client
        .txn()
        .then(...puts)
        .commit(),
    );
    await process.sleep(Math.max(0, expiresAt - EPOCH_MS - process.nowMs));
    if (!process.isActive) return;
    this.#scene.count("backlogs");
    const clearing = client.txn().then({ kind: "delete", keys: { prefix: "cache/" } });
    await Promise.all([
      this.#send(process, "txn", (value) =>
        clearing.then({ kind: "put", key: "step", value }).commit(),
      ),
      this.#send(process, "put", (tag) => client.put("step", tag)),
    ]);
  }

  /** Returns the revision of each write that has taken effect, by tag. */
  check(history: readonly Change[]): Map<string, number> {
    const scene = this.#scene;
    const deletes = new Map(this.#all.map(({ tag, undoes }) => [`entry/${undoes?.tag}`, tag]));
    const revisions = new Map<string, number>();
    for (const { revision, key, value } of history) {
      const tag = value === undefined ? deletes.get(key) : /write \d+/.exec(value)?.[0];
      if (tag === undefined) continue;
      if (revisions.has(tag)) scene.report("once", `${tag} took effect twice`);
      revisions.set(tag, revision);
    }
    const latest = new Map<AppProcess, Write>();
    for (const write of this.#all) {
      const { tag, process, outcome, undoes } = write;
      const revision = revisions.get(tag);
      if (revision === undefined) {
        if (outcome !== "done") continue;
        if (undoes === undefined)
          scene.report("once", `${nameOf(write)} was acknowledged, and lost`);
        else if (revisions.has(undoes.tag))
          scene.report("order", `${nameOf(write)} passed ${undoes.tag}`);
        continue;
      }
      if (outcome === "rejected")
        scene.report("once", `${nameOf(write)} was refused, and took effect`);
      if (this.#mayReadFirst(write)) continue;
      const earlier = latest.get(process);
      if (earlier !== undefined && revision < revisions.get(earlier.tag)!)
        scene.report("order", `${nameOf(write)} passed ${nameOf(earlier)}`);
      latest.set(process, write);
    }
    return revisions;
  }

  /** An add reads first, and so leaves the order, for ten seconds after a cluster has refused an exchange. */
  #mayReadFirst({ kind, process, sentMs }: Write): boolean {
    if (kind !== "add" || process.program.machine === undefined) return false;
    const { hasExchangesSinceMs = Infinity, firstFailoverMs } = this.#scene;
    return firstFailoverMs < hasExchangesSinceMs && sentMs < hasExchangesSinceMs + 11_000;
  }

  #putOrDelete(process: AppProcess, entries: Write[]): Promise<unknown> {
    const { client } = process;
    const put = entries.pop();
    if (put !== undefined)
      return this.#send(process, "delete", () => client.delete(`entry/${put.tag}`), put);
    const sent = this.#send(process, "put", (tag) => client.put(`entry/${tag}`, tag));
    entries.push(this.#all.at(-1)!);
    return sent;
  }

  async #send(
    process: AppProcess,
    kind: Write["kind"],
    call: (tag: string, options: CallOptions | undefined) => Promise<unknown>,
    undoes?: Write,
  ): Promise<void> {
    const tag = `write ${this.#all.length}`;
    const write: Write = { tag, kind, process, undoes, sentMs: process.nowMs, outcome: "unknown" };
    this.#all.push(write);
    process.note(`sends ${tag} (${kind})`);
    const options = kind === "put" || kind === "txn" ? drawBounds(process) : undefined;
    const place = this.#all.length;
    // A write cannot be sent again once a later one may have taken effect.
    const mayBePassed = () => (this.#lastAbandoned.get(process) ?? 0) > place;
    const limits = {
      mayFail: ({ outcome }: EngineError) =>
        options !== undefined || (outcome === "rejected" && mayBePassed()),
    };
    write.outcome = (await process.attempt(`${tag} (${kind})`, call(tag, options), limits)).outcome;
    if (options !== undefined && write.outcome === "unknown")
      this.#lastAbandoned.set(process, place);
    process.note(`${tag} is ${write.outcome}`);
    if (write.outcome === "done") this.#scene.count("writes");
  }
}

/** A few writes have a short timeout, or are canceled. They may fail, but must not pass another. */
function drawBounds(process: AppProcess): CallOptions | undefined {
  const { random } = process.system;
  if (!random.chance(0.06)) return undefined;
  const timeoutMs = Math.ceil(random.logUniform(0.5, 2_000));
  if (random.chance(0.7)) return { timeoutMs };
  const canceled = new AbortController();
  const reason = new process.library.EngineError("OUTCOME_UNKNOWN", "the program canceled it");
  void process.sleep(timeoutMs).then(() => canceled.abort(reason));
  return { signal: canceled.signal };
}

function nameOf({ tag, kind, process }: Write): string {
  return `${tag} (${kind} by ${process.name})`;
}
