import { EngineError, isEngineError } from "../../base/errors.ts";
import { exchange } from "../../client/api/kv/exchange.ts";
import { hasReplica } from "../../coordination/internal/local-reads.ts";
import { internalsOf, runningOn } from "../../coordination/recipe-ports.ts";
import type { AddResult } from "../api/job-types.ts";
import { addJobs, checkRoom, seemFree } from "./add-jobs.ts";
import type { Basis } from "./draft.ts";
import { type AddCall, OrderedAdds } from "./ordered-adds.ts";
import { PlainAdds } from "./plain-adds.ts";
import type { PreparedJob } from "./prepare-job.ts";
import type { QueueStore } from "./queue-store.ts";

/** Limits on one transaction. A larger `addMany` is split. */
const batchJobsMax = 1_000;
const batchBytesMax = 1_048_576;
/** Workers change the jobs that `dedupe` finds, so calls that use it share a transaction only in small numbers. */
const dedupedMax = 32;
/** Maximum number of calls that wait for their turn. */
const pendingMax = 100_000;

/** Adds jobs in the order of the calls. Calls that arrive during a write share the next one. */
export class JobAdder {
  readonly #store: QueueStore;
  readonly #plain: PlainAdds;
  /** Set if the client's writes keep their order. */
  readonly #ordered: OrderedAdds | undefined;
  #pending: AddCall[] = [];
  #calls = 0;

  constructor(store: QueueStore) {
    this.#store = store;
    this.#plain = new PlainAdds(store);
    const owner = internalsOf(store.client).leaseOwner ?? store.client;
    const order = internalsOf(owner).writeOrder;
    this.#ordered =
      order && new OrderedAdds(store.client, order, this.#plain, (calls) => this.#commit(calls));
  }

  async add(jobs: readonly PreparedJob[]): Promise<AddResult[]> {
    const ordered = this.#ordered;
    if (this.#calls + (ordered?.calls ?? 0) >= pendingMax) {
      const message = `${pendingMax} adds to this queue are in flight; await some first, or use addMany`;
      throw new EngineError("RATE_LIMITED", message);
    }
    return await new Promise((resolve, reject) => {
      const call = { jobs, resolve, reject };
      if (this.#calls === 0 && ordered?.add(call)) return;
      this.#pending.push(call);
      if (++this.#calls === 1) void runningOn(this.#store.client, () => this.#drain());
    });
  }

  async #drain(): Promise<void> {
    // This also lets the rest of a synchronous burst of calls join.
    await this.#ordered?.ended;
    while (this.#pending.length > 0) {
      const calls = this.#pending;
      this.#pending = [];
      for (const batch of batchesOf(calls, (call) => call.jobs, dedupedMax))
        await this.#commit(batch);
      this.#calls -= calls.length;
    }
  }

  async #commit(calls: readonly AddCall[]): Promise<void> {
    const jobs = calls.flatMap((call) => call.jobs);
    try {
      const results = await (calls.length === 1 ? this.#writeInParts(jobs) : this.#write(jobs));
      for (const call of calls) call.resolve(results.splice(0, call.jobs.length));
    } catch (error) {
      // A job that is refused, for example as too large, must not fail the calls beside it.
      if (calls.length > 1 && isAboutOneCall(error)) {
        const half = calls.length >> 1;
        await this.#commit(calls.slice(0, half));
        await this.#commit(calls.slice(half));
      } else for (const call of calls) call.reject(error);
    }
  }

  async #writeInParts(jobs: readonly PreparedJob[]): Promise<AddResult[]> {
    const parts = batchesOf(jobs, (job) => [job]);
    if (parts.length === 1) return await this.#write(jobs);
    await this.#store.change((change) => checkRoom(change, jobs.length));
    const results: AddResult[] = [];
    for (const part of parts) {
      try {
        results.push(...(await this.#write(part)));
      } catch (cause) {
        throw results.length === 0 ? cause : partlyAdded(results.length, jobs.length, cause);
      }
    }
    return results;
  }

  async #write(jobs: readonly PreparedJob[]): Promise<AddResult[]> {
    const plain = this.#plain;
    const { session } = this.#store;
    const { known } = plain;
    const mayBeNamed = known !== undefined && hasReplica(this.#store.client);
    const added =
      known !== undefined &&
      (plain.fits(jobs, { mayBeGrouped: true }) ||
        (plain.fits(jobs, { mayBeNamed, mayBeGrouped: true }) &&
          (await seemFree(this.#store, jobs))))
        ? await plain.add(jobs, known, (command) =>
            session.use((client) => exchange(client, command)),
          )
        : undefined;
    return (
      added ??
      (await this.#store.change(async (change) => {
        const results = await addJobs(change, jobs);
        plain.known = (await change.basis()) as Required<Basis>;
        return results;
      }))
    );
  }
}

export function batchesOf<Item>(
  items: readonly Item[],
  jobsOf: (item: Item) => readonly PreparedJob[],
  keysMax = Number.POSITIVE_INFINITY,
): Item[][] {
  const batches: Item[][] = [[]];
  let [count, bytes] = [0, 0];
  let keys: Set<string> | undefined;
  for (const item of items) {
    const jobs = jobsOf(item);
    const size = jobs.reduce((sum, { record }) => sum + record.bytes, 0);
    const isFull = count + jobs.length > batchJobsMax || bytes + size > batchBytesMax;
    if (count > 0 && (isFull || (keys?.size ?? 0) >= keysMax)) {
      batches.push([]);
      [count, bytes, keys] = [0, 0, undefined];
    }
    for (const { record } of jobs)
      if (record.dedupe !== undefined) keys = (keys ?? new Set()).add(record.dedupe.key);
    batches.at(-1)!.push(item);
    count += jobs.length;
    bytes += size;
  }
  return batches;
}

function isAboutOneCall(error: unknown): boolean {
  const codes = ["INVALID_REQUEST", "RATE_LIMITED", "VERSION_MISMATCH"] as const;
  return codes.some((code) => isEngineError(error, code) && error.outcome === "rejected");
}

/** The call has had an effect, so it must not be reported as refused. */
function partlyAdded(stored: number, total: number, cause: unknown): EngineError {
  const why = cause instanceof Error ? cause.message : String(cause);
  const message =
    `addMany stored the first ${stored} of ${total} jobs, then failed: ${why}. ` +
    "Give the jobs ids to make the call safe to repeat";
  return new EngineError("OUTCOME_UNKNOWN", message, { cause });
}
