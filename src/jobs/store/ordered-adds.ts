import { EngineError, isEngineError } from "../../base/errors.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { type Exchange, exchange } from "../../client/api/kv/exchange.ts";
import type { ReservedWrite, WriteOrder } from "../../client/api/kv/kv-port.ts";
import { runningOn } from "../../coordination/recipe-ports.ts";
import { EXCHANGE_ENTRIES_MAX } from "../../wire/codec/exchange.ts";
import type { AddResult } from "../api/job-types.ts";
import { PLAIN_BYTES_MAX, type PlainAdds } from "./plain-adds.ts";
import type { PreparedJob } from "./prepare-job.ts";

export interface AddCall {
  readonly jobs: readonly PreparedJob[];
  readonly resolve: (results: AddResult[]) => void;
  readonly reject: (error: unknown) => void;
}

type Outcome = "added" | "unknown" | "refused" | "turnedDown";

interface SentBatch {
  readonly calls: readonly AddCall[];
  readonly outcome: Promise<Outcome>;
}

/**
 * Gives plain adds their place among a client's other writes (rule: write-order). Calls that arrive during
 * a write share the next one, which is sent early if the client makes any other write.
 *
 * If the store turns an exchange down, its calls go to `fallBack`, which reads first.
 */
export class OrderedAdds {
  /** The number of calls that have no result yet. */
  calls = 0;
  /** Resolves once they all have one. */
  ended: Promise<void> | undefined;
  readonly #client: EngineClient;
  readonly #order: WriteOrder;
  readonly #plain: PlainAdds;
  readonly #fallBack: (calls: readonly AddCall[]) => Promise<void>;
  #batch: AddCall[] = [];
  #batchJobs = 0;
  #batchBytes = 0;
  readonly #sent: SentBatch[] = [];
  /** The jobs in the largest batch that was sent since none was in flight. */
  #largest = 0;
  /** Set from when a batch is turned down until all calls have ended. */
  #isFallingBack = false;

  constructor(
    client: EngineClient,
    order: WriteOrder,
    plain: PlainAdds,
    fallBack: (calls: readonly AddCall[]) => Promise<void>,
  ) {
    this.#client = client;
    this.#order = order;
    this.#plain = plain;
    this.#fallBack = fallBack;
  }

  /** Returns false if the call must read first. The caller then starts it after `ended`. */
  add(call: AddCall): boolean {
    const { jobs } = call;
    if (jobs.length === 0 || this.#isFallingBack || !this.#plain.fits(jobs)) return false;
    const bytes = jobs.reduce((sum, { record }) => sum + record.bytes, 0);
    const isFull =
      this.#batchJobs + jobs.length > EXCHANGE_ENTRIES_MAX ||
      this.#batchBytes + bytes > PLAIN_BYTES_MAX;
    if (isFull) this.#flush();
    this.#order.beforeNextWrite(this.#flush);
    this.#batch.push(call);
    this.#batchJobs += jobs.length;
    this.#batchBytes += bytes;
    this.calls += 1;
    this.ended ??= runningOn(this.#client, () => this.#run());
    return true;
  }

  async #run(): Promise<void> {
    // Let the rest of a synchronous burst of calls join.
    await undefined;
    while (this.calls > 0) {
      if (this.#sent.length === 0) this.#flush();
      const { calls, outcome } = this.#sent[0]!;
      if ((await outcome) === "turnedDown") await this.#addOtherwise(calls);
      this.#sent.shift();
      this.calls -= calls.length;
      if (this.#sent.length === 0) this.#largest = 0;
    }
    this.#isFallingBack = false;
    this.ended = undefined;
  }

  readonly #flush = (): void => {
    const calls = this.#batch;
    if (calls.length === 0) return;
    this.#largest = Math.max(this.#largest, this.#batchJobs);
    this.#batch = [];
    this.#batchJobs = this.#batchBytes = 0;
    this.#order.beforeNextWrite(undefined);
    this.#sent.push({ calls, outcome: this.#send(calls) });
  };

  async #send(calls: readonly AddCall[]): Promise<Outcome> {
    // A smaller batch must not take the last places in the queue that an earlier one has not got.
    const capacity = this.#largest;
    let place: ReservedWrite | undefined;
    try {
      const reserved = this.#order.reserve();
      place = reserved;
      const basis = this.#plain.known ?? (await this.#plain.learn());
      if (this.#isFallingBack) return "turnedDown";
      const jobs = calls.flatMap((call) => call.jobs);
      const send = (command: Exchange) => exchange(reserved, command);
      const results = await this.#plain.add(jobs, basis, send, capacity);
      this.#isFallingBack ||= results === undefined;
      if (results === undefined) return "turnedDown";
      for (const call of calls) call.resolve(results.splice(0, call.jobs.length));
      return "added";
    } catch (error) {
      for (const call of calls) call.reject(error);
      return isEngineError(error) && error.outcome === "rejected" ? "refused" : "unknown";
    } finally {
      place?.cancel();
    }
  }

  async #addOtherwise(calls: readonly AddCall[]): Promise<void> {
    const outcomes = await Promise.all(this.#sent.map(({ outcome }) => outcome));
    if (!outcomes.includes("added") && !outcomes.includes("unknown"))
      return await this.#fallBack(calls);
    const message =
      "the queue or the store was full, and has since taken a later job; retry the add";
    for (const call of calls) call.reject(new EngineError("RATE_LIMITED", message));
  }
}
