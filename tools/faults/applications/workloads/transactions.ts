import type { AppProcess } from "../app-process.ts";
import type { Scene } from "../scene.ts";
import type { Change } from "./history.ts";

const keys = ["books/a", "books/b", "books/c"];
const abandoned = new Error("the program has abandoned the transaction");

/** The values that one attempt has read. */
type Reads = Map<string, string | undefined>;

interface Call {
  readonly tag: string;
  readonly sinceMs: number;
  readonly attempts: Reads[];
  /** When the call returned or threw its own error. */
  endedMs: number | undefined;
  readonly writes: boolean;
}

/** Runs transactions that write, only read or throw, and checks that they are strictly serializable. */
export class Transactions {
  readonly #scene: Scene;
  readonly #calls: Call[] = [];

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  async run(process: AppProcess): Promise<void> {
    while (await process.idle(process.nowMs < this.#scene.busyUntilMs ? 30 : 1_500))
      await this.#transact(process);
  }

  /** Gives each call the earliest place in the history that fits its reads and the calls before it. */
  check(history: readonly Change[]): void {
    const scene = this.#scene;
    const states: Reads[] = [new Map()];
    const written = new Map<string, number>();
    let lastRevision = 0;
    for (const { revision, key, value } of history.filter(({ key }) => keys.includes(key))) {
      if (revision !== lastRevision) {
        if (written.has(value!)) scene.report("once", `${value} took effect twice`);
        written.set(value!, states.push(new Map(states.at(-1))) - 1);
      }
      lastRevision = revision;
      states.at(-1)!.set(key, value);
    }
    const placed: { readonly endedMs: number; readonly place: number }[] = [];
    for (const { tag, sinceMs, endedMs, attempts, writes } of this.#calls) {
      const fits = (reads: Reads) => (state: Reads) =>
        [...reads].every(([key, value]) => state.get(key) === value);
      if (!attempts.every((reads) => states.some(fits(reads))))
        scene.report("freshness", `an attempt of ${tag} saw a mixture of two states`);
      if (endedMs === undefined && !written.has(tag)) continue;
      const earlier = placed.filter((one) => one.endedMs < sinceMs).map(({ place }) => place);
      const floor = Math.max(0, ...earlier);
      const isRead = (at: number) => at >= floor && fits(attempts.at(-1)!)(states[at]!);
      const place = writes ? (written.get(tag) ?? -1) : states.findIndex((_, at) => isRead(at));
      if (place < 0 || (writes && !isRead(place - 1)))
        scene.report("freshness", `${tag} fits nowhere after state ${floor} of the history`);
      if (endedMs !== undefined) placed.push({ endedMs, place });
      scene.count(writes ? "transactions that write" : "transactions that only read");
    }
  }

  async #transact(process: AppProcess): Promise<void> {
    const { client, library, system } = process;
    const { random } = system;
    const kind = random.weighted({ write: 5, read: 4, throw: 1 });
    const tag = `transaction ${this.#calls.length} (${kind} by ${process.name})`;
    const [sinceMs, writes] = [process.nowMs, kind === "write"];
    const call: Call = { tag, sinceMs, attempts: [], endedMs: undefined, writes };
    this.#calls.push(call);
    const first = random.below(keys.length);
    const chosen = [keys[first]!, keys.at(first - 1)!];
    const pauseMs = random.logUniform(0.1, 20);
    const transaction = library.transact(client, async (tx) => {
      const reads: Reads = new Map();
      call.attempts.push(reads);
      reads.set(chosen[0]!, await tx.getString(chosen[0]!));
      await process.sleep(pauseMs);
      reads.set(chosen[1]!, await tx.getString(chosen[1]!));
      if (kind === "throw") throw abandoned;
      // A write of only one of the two keys invites write skew.
      if (writes) for (const key of chosen.slice(first % 2)) tx.put(key, tag);
    });
    const ended = transaction.catch((error: unknown) => {
      if (error !== abandoned) throw error;
    });
    if ((await process.attempt(tag, ended)).outcome === "done") call.endedMs = process.nowMs;
  }
}
