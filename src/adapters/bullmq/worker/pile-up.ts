import type { QueueKeys } from "../queue-keys.ts";
import type { Batcher } from "../store/batcher.ts";
import { readCounts } from "../store/reads.ts";
import { warnAbout } from "../warn-about.ts";

/** The memory that a job takes besides its payload and its result. */
const jobOverheadBytes = 1_000;
/** Small enough to come in time on the smallest stores. */
const warnAtBytes = 2 * 1024 * 1024;
const countEveryBytes = warnAtBytes / 8;

const warned = new WeakMap<Batcher, Set<string>>();

/** Warns once if a queue keeps its finished jobs without limit, long before they fill the store. */
export class PileUp {
  readonly #store: Batcher;
  readonly #queue: QueueKeys;
  readonly #state: "completed" | "failed";
  #jobs = 0;
  #bytes = 0;
  /** The first job has them counted, because a process may finish only a few. */
  #nextCountAtBytes = 0;

  constructor(store: Batcher, queue: QueueKeys, state: "completed" | "failed") {
    this.#store = store;
    this.#queue = queue;
    this.#state = state;
  }

  /** Notes a finished job that nothing will remove. Rejects if the jobs cannot be counted. */
  async add(chars: number): Promise<void> {
    this.#jobs += 1;
    this.#bytes += jobOverheadBytes + chars;
    if (this.#bytes < this.#nextCountAtBytes) return;
    this.#nextCountAtBytes = this.#bytes + countEveryBytes;
    const { qualifiedName, index } = this.#queue;
    const queues = warned.get(this.#store) ?? new Set<string>();
    warned.set(this.#store, queues);
    if (queues.has(qualifiedName)) return;
    const [count = 0] = await readCounts(this.#store, [{ prefix: index[this.#state] }]);
    if ((count * this.#bytes) / this.#jobs < warnAtBytes || queues.has(qualifiedName)) return;
    queues.add(qualifiedName);
    const option = this.#state === "completed" ? "removeOnComplete" : "removeOnFail";
    warnAbout(
      this.#store.client,
      this.#queue,
      `the BullMQ queue ${JSON.stringify(qualifiedName)} keeps ${count} ${this.#state} jobs in memory, ` +
        `and they will fill the store; set ${option}, and remove the old ones with queue.clean()`,
    );
  }
}
