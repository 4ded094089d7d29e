import { isEngineError } from "../../../base/errors.ts";
import { textOf } from "../../../base/text.ts";
import { type Exchange, type Exchanged, exchange } from "../../../client/api/kv/exchange.ts";
import { runningOn } from "../../../coordination/recipe-ports.ts";
import { ExchangeSupport } from "../../../jobs/core/exchanges.ts";
import { sessionOf } from "../../../jobs/core/queue-session.ts";
import { numberAt } from "../../../jobs/core/sortable.ts";
import { EXCHANGE_ENTRIES_MAX, type ExchangeTrim } from "../../../wire/codec/exchange.ts";
import { finishEventTrim } from "../event-trimming.ts";
import type { JobRecord } from "../jobs/job-record.ts";
import { readySince } from "../jobs/ready-position.ts";
import type { QueueKeys } from "../queue-keys.ts";
import { hasLimits, type Meta } from "../queue-meta.ts";
import type { Batcher } from "../store/batcher.ts";
import { nameOf, parsedOf } from "../store/cache.ts";
import { learnWrites } from "../store/commit.ts";
import { Draft } from "../store/draft.ts";
import { type Claim, LATER } from "./claim.ts";
import { exchangeOf, type Wanted } from "./queue-exchange.ts";

/** The end of a job that may go into an exchange. */
export interface Ending {
  readonly id: string;
  readonly operation: (draft: Draft) => void;
  /** The index that the job joins, unless it is removed at once. */
  readonly keptIn: string | undefined;
  readonly trim: ExchangeTrim | undefined;
  /** Set once an exchange has applied the trim in full. */
  isTrimmed: boolean;
}

interface Request {
  ending: Ending | undefined;
  /** The token for the next job, if one is wanted. */
  readonly token: string | undefined;
  readonly resolve: (claim: Claim | undefined | "declined") => void;
  readonly reject: (error: unknown) => void;
}

interface Prepared {
  readonly draft: Draft;
  readonly command: Exchange;
}

/** An exchange takes no further ending once its writes have this size. */
const charsMax = 256 * 1024;
const requestsPerEventTrim = 8;

/**
 * Ends and claims one worker's jobs in exchanges, so that the store picks the jobs and workers never
 * conflict (rule: store-picks-job). It declines what needs more than that, which then goes through the
 * `Batcher`: families, deduplication, limits, delayed jobs that are due, and a store that refuses.
 */
export class Exchanger {
  /** Whether the last exchange met a job that only a transaction can claim. */
  isStuck = false;
  /** Whether the last exchange could not tell if a job is ready, as when a delayed job is due. */
  hasDeclinedClaims = false;
  readonly #store: Batcher;
  readonly #queue: QueueKeys;
  /** Returns `undefined` while the worker must not claim. */
  readonly #claimant: () => Omit<Wanted, "tokens"> | undefined;
  readonly #pending: Request[] = [];
  #support: ExchangeSupport | undefined;
  #isRunning = false;
  /** The requests since events were trimmed. The first exchange trims, in case there are no more. */
  #untrimmed = requestsPerEventTrim;

  constructor(
    store: Batcher,
    queue: QueueKeys,
    claimant: () => Omit<Wanted, "tokens"> | undefined,
  ) {
    this.#store = store;
    this.#queue = queue;
    this.#claimant = claimant;
  }

  /** Whether exchanges can serve the queue, as far as is known. */
  get isAvailable(): boolean {
    const { cache, ready } = this.#store;
    const meta = cache.get(this.#queue.meta);
    if (ready !== undefined || meta === undefined || hasLimits(parsedOf<Meta>(meta) ?? {}))
      return false;
    this.#support ??= new ExchangeSupport(this.#store.client);
    return this.#support.isAvailable;
  }

  /** Whether the end of this job touches nothing but its own keys. */
  isPlain(id: string): boolean {
    const fact = this.#store.cache.get(this.#queue.of("job", id));
    const record = fact && parsedOf<JobRecord>(fact);
    return (
      record !== undefined &&
      (record.parent ?? record.extra ?? record.deduplicationId) === undefined
    );
  }

  /** Resolves to the claim for `token`. If it resolves to `declined`, nothing has happened. */
  submit(
    ending: Ending | undefined,
    token: string | undefined,
  ): Promise<Claim | undefined | "declined"> {
    return new Promise((resolve, reject) => {
      this.#pending.push({ ending, token, resolve, reject });
      if (this.#isRunning) return;
      this.#isRunning = true;
      void runningOn(this.#store.client, () => this.#drain());
    });
  }

  async #drain(): Promise<void> {
    const { clock, client } = this.#store;
    let isFirst = true;
    do {
      // Let the handlers that end in this iteration join. A first claim goes at once, so that it stays
      // ahead of the calls that the application makes after it.
      if (!isFirst || this.#pending[0]!.ending !== undefined) {
        await new Promise<void>((resolve) =>
          clock.soon ? clock.soon(resolve) : clock.defer(resolve),
        );
      }
      isFirst = false;
      const batch = this.#pending.splice(0, EXCHANGE_ENTRIES_MAX);
      try {
        const prepared = this.#prepare(batch);
        const result =
          prepared && (await sessionOf(client).use((one) => exchange(one, prepared.command)));
        if (result?.succeeded) this.#settle(batch, prepared!, result);
        else for (const { resolve } of batch) resolve("declined");
      } catch (error) {
        // The batcher retries after a refusal, and reports one that lasts.
        const isRefused = isEngineError(error) && error.outcome === "rejected";
        this.#support?.refused(error);
        for (const { resolve, reject } of batch) isRefused ? resolve("declined") : reject(error);
      }
    } while (this.#pending.length > 0);
    this.#isRunning = false;
  }

  /** May shorten `batch`. Returns `undefined` if it cannot be an exchange. */
  #prepare(batch: Request[]): Prepared | undefined {
    const store = this.#store;
    const { cache, clock } = store;
    const claimant = this.#claimant();
    if (claimant === undefined || !this.isAvailable) return undefined;
    const draft = new Draft({ store, cache, clock, round: 0, conflicts: 0, refusal: undefined });
    const tokens: string[] = [];
    const trims = new Map<string, ExchangeTrim>();
    let drained: { mindsDelayed: boolean } | undefined;
    for (const [at, { ending, token }] of batch.entries()) {
      if (token !== undefined) tokens.push(token);
      if (ending === undefined) continue;
      if (!succeeds(ending, draft)) return undefined;
      drained = { mindsDelayed: token !== undefined && drained?.mindsDelayed !== false };
      addTrim(trims, ending);
      if (draft.chars >= charsMax) this.#pending.unshift(...batch.splice(at + 1));
    }
    const wanted = tokens.length === 0 ? undefined : { ...claimant, tokens };
    this.#untrimmed += batch.length;
    const trimsEvents = this.#untrimmed >= requestsPerEventTrim;
    if (trimsEvents) this.#untrimmed = 0;
    const command = exchangeOf(draft, this.#queue, {
      wanted,
      trims: [...trims.values()],
      trimsEvents,
      drained,
    });
    return command && { draft, command };
  }

  #settle(batch: Request[], { draft, command }: Prepared, { revision, detail }: Exchanged): void {
    const { cache } = this.#store;
    const { taken, stop, peeked, isTrimBehind } = detail;
    learnWrites(draft, revision);
    const eventTrim = isTrimBehind && command.trims.find(({ index }) => index === "events/");
    if (eventTrim) finishEventTrim(this.#store, this.#queue, eventTrim.keep);
    if (taken.length > 0) cache.forget(nameOf({ kind: "head", key: this.#queue.index.ready }));
    this.isStuck = stop === "stuck";
    this.hasDeclinedClaims = stop !== "empty" && stop !== "more";
    const dueAt = peeked === "" ? undefined : numberAt(peeked, peeked.indexOf("/") + 1);
    let next = 0;
    for (const request of batch) {
      const { ending, token, resolve } = request;
      if (ending?.trim !== undefined) ending.isTrimmed = !isTrimBehind;
      if (token === undefined) resolve(undefined);
      else if (next < taken.length) resolve(this.#claimOf(taken[next++]!, revision));
      else if (stop === "empty") resolve({ kind: "idle", isBlocked: false, dueAt });
      else resolve(ending === undefined && this.hasDeclinedClaims ? "declined" : LATER);
    }
    cache.shrink();
  }

  #claimOf(taken: Exchanged["detail"]["taken"][number], revision: number): Claim {
    const { value, values } = taken;
    const { cache, clock } = this.#store;
    const id = textOf(value);
    const key = this.#queue.of("job", id);
    const [text, data] = values.map(textOf);
    const record = text === undefined ? undefined : (JSON.parse(text) as JobRecord);
    if (text === undefined) cache.forget(key);
    else cache.setWritten(key, { text, value: record }, revision, clock.nowMs());
    const fetched = { key: this.#queue.of("data", id), isRead: text !== undefined, text: data };
    return { kind: "job", id, record, since: readySince(taken.key), data: fetched };
  }
}

/** An exchange trims after all its endings, so each trim must also keep the jobs that follow its own. */
function addTrim(trims: Map<string, ExchangeTrim>, { keptIn, trim }: Ending): void {
  if (keptIn === undefined) return;
  const earlier = trims.get(keptIn);
  if (earlier !== undefined) {
    const keep = Math.min(earlier.keep + 1, trim?.keep ?? Number.MAX_SAFE_INTEGER);
    const before = trim && trim.before > earlier.before ? trim.before : earlier.before;
    trims.set(keptIn, { ...earlier, keep, before });
  } else if (trim !== undefined) trims.set(keptIn, trim);
}

/** The cache may be out of date, so only the batcher can tell whether an error is real. */
function succeeds({ operation }: Ending, draft: Draft): boolean {
  try {
    operation(draft);
    return true;
  } catch {
    return false;
  }
}
