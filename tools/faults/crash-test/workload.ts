import type { CallOptions, EngineClient } from "d-engine/client";
import type { Prng } from "../../harness/index.ts";
import type { Journal, State, StoreView, Verdict, Write } from "./journal.ts";

export interface WorkloadOptions {
  readonly client: EngineClient;
  readonly journal: Journal;
  /** The store's contents before this workload. */
  readonly base: StoreView;
  /** The number of concurrent callers, each with one write in flight. */
  readonly callers: number;
  readonly random: Prng;
  /** The node's incarnation, which makes values unique across restarts. */
  readonly life: number;
  /** Aborted when the node is killed. Callers stop after their current write. */
  readonly stop: AbortSignal;
  /** Aborted shortly after `stop`, to cancel calls that are still retrying. */
  readonly abandon: AbortSignal;
  /** Called with each acknowledged write. */
  readonly onAcknowledged: () => void;
}

/** Half of the writes go to a few hot keys. All keys together exceed the cache. */
const ownKeys = { hot: 8, all: 128 } as const;
const sharedKeys = 12;
const timeoutMs = 30_000;
const keyBytesMax = 4096;

/**
 * Runs callers until `stop`. Each has private keys whose state it checks on every response, and all
 * contend for some shared keys. Returns the contradictions found in responses. The journal records
 * what to check after a restart.
 */
export async function runWorkload(options: WorkloadOptions): Promise<string[]> {
  const callers = Array.from(
    { length: options.callers },
    (_, number) => new Caller(number, options, options.random.split(`caller ${number}`)),
  );
  await Promise.all(callers.map((caller) => caller.run()));
  return callers.flatMap(({ contradictions }) => contradictions);
}

class Caller {
  readonly contradictions: string[] = [];
  readonly #number: number;
  readonly #options: WorkloadOptions;
  readonly #callOptions: CallOptions;
  readonly #random: Prng;
  readonly #known = new Map<string, State>();
  #writes = 0;

  constructor(number: number, options: WorkloadOptions, random: Prng) {
    this.#number = number;
    this.#options = options;
    this.#callOptions = { timeoutMs, signal: options.abandon };
    this.#random = random;
    for (let n = 0; n < ownKeys.all; n++) {
      const key = `own/${number}/${n}`;
      this.#known.set(key, options.base.values.get(key));
    }
  }

  /** Never rejects because of node or connection failures, which are what the test causes. */
  async run(): Promise<void> {
    // Stop after an unknown outcome: the key's state is unknown, and the node is dead or dying.
    let canContinue = true;
    while (canContinue && !this.#options.stop.aborted) {
      const dice = this.#random.next();
      if (dice < 0.02) canContinue = await this.#putForbidden();
      else if (dice < 0.3) canContinue = await this.#writeShared();
      else canContinue = await this.#writeOwn();
    }
  }

  /** Sends a put that must be refused because its key is one byte too long. */
  async #putForbidden(): Promise<boolean> {
    const key = `forbidden/${this.#number}/`.padEnd(keyBytesMax + 1, "x");
    const verdict = await this.#write("put", key, this.#value(), undefined);
    if (verdict.kind === "acknowledged") this.#contradict(key, "was accepted");
    return verdict.kind !== "unknown";
  }

  async #writeShared(): Promise<boolean> {
    const { client, base } = this.#options;
    const key = `shared/${this.#random.below(sharedKeys)}`;
    const dice = this.#random.next();
    if (dice < 0.15)
      return (await this.#write("delete", key, undefined, undefined)).kind !== "unknown";
    if (dice < 0.5)
      return (await this.#write("put", key, this.#value(), undefined)).kind !== "unknown";
    // The expected value is meant to go stale sometimes, so that swaps conflict.
    let expected: State = base.values.get(key);
    try {
      expected = await client.getString(key, this.#callOptions);
    } catch (error) {
      // The node is going down, and a read needs no journal entry.
      if (!this.#options.stop.aborted) this.#contradict(key, `read failed: ${String(error)}`);
      return false;
    }
    const verdict = await this.#write("compareAndSwap", key, this.#value(), expected);
    return verdict.kind !== "unknown";
  }

  async #writeOwn(): Promise<boolean> {
    const keys = this.#random.chance(0.5) ? ownKeys.hot : ownKeys.all;
    const key = `own/${this.#number}/${this.#random.below(keys)}`;
    const known = this.#known.get(key);
    const dice = this.#random.next();
    const operation = dice < 0.12 ? "delete" : dice < 0.35 ? "compareAndSwap" : "put";
    const sets = operation === "delete" ? undefined : this.#value();
    const misses = operation === "compareAndSwap" && this.#random.next() < 0.25;
    const verdict = await this.#write(operation, key, sets, misses ? "never written" : known);
    if (verdict.kind === "acknowledged") {
      const changes = operation !== "delete" || known !== undefined;
      if (misses) this.#contradict(key, "a compare-and-swap with a wrong expectation succeeded");
      if (verdict.changed !== changes) this.#contradict(key, `delete returned ${verdict.changed}`);
      this.#known.set(key, sets);
    } else if (verdict.kind === "refused" && !misses && !this.#options.stop.aborted) {
      this.#contradict(key, `${operation} was refused: ${verdict.reason}`);
    }
    return verdict.kind !== "unknown";
  }

  /** Performs a write and journals it. */
  async #write(
    operation: Write["operation"],
    key: string,
    sets: State,
    expected: State,
  ): Promise<Verdict> {
    const { journal } = this.#options;
    const called = journal.tick();
    const verdict = await this.#send(operation, key, sets, expected);
    journal.record({ key, operation, sets, called, returned: journal.tick(), verdict });
    if (verdict.kind === "acknowledged") this.#options.onAcknowledged();
    return verdict;
  }

  async #send(
    operation: Write["operation"],
    key: string,
    sets: State,
    expected: State,
  ): Promise<Verdict> {
    const { client } = this.#options;
    try {
      if (operation === "delete") {
        return { kind: "acknowledged", changed: await client.delete(key, this.#callOptions) };
      }
      if (operation === "put") {
        const { revision } = await client.put(key, sets ?? "", this.#callOptions);
        return { kind: "acknowledged", changed: true, revision };
      }
      return (await client.compareAndSwap(key, expected, sets ?? "", this.#callOptions))
        ? { kind: "acknowledged", changed: true }
        : { kind: "refused", reason: "no match" };
    } catch (error) {
      if (this.#options.abandon.aborted) return { kind: "unknown", reason: "abandoned" };
      return verdictOf(error);
    }
  }

  /** Returns a unique value, sometimes long enough to fill sectors and batches. */
  #value(): string {
    this.#writes += 1;
    const name = `${this.#options.life}.${this.#number}.${this.#writes}`;
    return name.padEnd(Math.floor(this.#random.logUniform(16, 8192)), ".");
  }

  #contradict(key: string, what: string): void {
    this.contradictions.push(`key ${key.slice(0, 40)}: ${what}`);
  }
}

function verdictOf(error: unknown): Verdict {
  const { outcome, code } = error as { outcome?: unknown; code?: unknown };
  const reason = `${String(code)}: ${error instanceof Error ? error.message : String(error)}`;
  // Every engine error must have an outcome, so an error without one fails the test.
  if (outcome !== "rejected" && outcome !== "unknown") throw error;
  return { kind: outcome === "rejected" ? "refused" : "unknown", reason };
}
