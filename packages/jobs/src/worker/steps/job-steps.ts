import { atDate, dateMsOf, settlesWithin } from "@d-engine/coordination/internal";
import { EngineError, type Timer } from "@d-engine/core";
import { checkSleep, checkStep, checkWaitFor } from "../../api/argument-checks.js";
import type { StepOptions, WaitForOptions } from "../../api/handler-types.js";
import { NEVER } from "../../store/job-record.js";
import { storableJson } from "../../store/prepare-job.js";
import { RESULT_BYTES_MAX, STEPS_MAX, type StoredStep } from "../../store/waits.js";
import type { AttemptPort, LoadedSteps } from "./attempt-port.js";
import { Awaited } from "./awaited.js";
import { type ChildrenCall, reachChildren } from "./children.js";
import { type Ended, type Open, type Reached, refused, refusing } from "./reached.js";

/** The results of all steps of a job. */
const resultsBytesMax = 16 * 1_048_576;
/** A handler that has ended waits this long for its running steps, so that their results are stored. */
const stragglersMs = 30_000;
/** While a running step keeps the job in its slot, a wait is checked at intervals that double. */
const recheckMs = { first: 500, max: 10_000 };

/**
 * The steps and waits of one run of a handler. Once the handler awaits a wait and no step is running,
 * the job is parked. The wait's promise then never settles, so no `catch` or `finally` can notice.
 */
export class JobSteps {
  readonly #port: AttemptPort;
  readonly #names = new Set<string>();
  /** The steps that are not stored, but are included in `#count`. */
  readonly #counted = new Set<string>();
  readonly #waits = new Map<Awaited<unknown>, Open & { timer: Timer }>();
  /** Stored outcomes, which the handler gets in the order in which they first came about. */
  readonly #replays: { promise: Awaited<unknown>; ended: Ended }[] = [];
  #loading: Promise<LoadedSteps> | undefined;
  #count = 0;
  #bytes = 0;
  #busy = 0;
  #working = 0;
  /** The waits that are being read or written. Any of them may turn out to have ended first. */
  readonly #unknown = new Set<Awaited<unknown>>();
  #isTurnDeferred = false;
  #state: "running" | "parked" | "ended" = "running";
  #onIdle: (() => void) | undefined;

  constructor(port: AttemptPort) {
    this.#port = port;
  }

  step<Value>(name: string, work: () => unknown, options?: StepOptions<Value>): Promise<Value> {
    const check = () => checkStep({ name, work, options });
    return this.#begin("step", name, check, async ({ steps }) => {
      const stored = steps.get(`step/${name}`);
      if (stored !== undefined) return { ...stored, at: stored.at!, value: stored.result };
      const since = Math.floor(dateMsOf(this.#port.clock));
      const returned = await this.#perform(work);
      const json = returned === undefined ? undefined : this.#jsonOf(name, returned);
      // A later attempt gets the result from JSON, so this one does too.
      const value = json === undefined ? undefined : JSON.parse(json);
      const onComplete = options?.onComplete;
      await this.#port.steps.save(
        { name, since, json },
        onComplete ? (tx) => onComplete(tx, value) : undefined,
      );
      return { value };
    });
  }

  sleep(name: string, delayMs: number): Promise<void> {
    const check = () => checkSleep({ name, delayMs });
    return this.#begin("sleep", name, check, (loaded) =>
      this.#reach("sleep", name, delayMs, loaded),
    );
  }

  waitFor<Value>(name: string, options?: WaitForOptions): Promise<Value | undefined> {
    const check = () => checkWaitFor({ name, options });
    return this.#begin("signal", name, check, (loaded) => {
      return this.#reach("signal", name, options?.timeoutMs ?? NEVER, loaded);
    });
  }

  children<Value>(name: string, check: () => void, call: ChildrenCall): Promise<Value> {
    return this.#begin("children", name, check, (loaded) => {
      return reachChildren(this.#port, name, call, loaded);
    });
  }

  /** Called by `job.onComplete`. A stored step is skipped, and so is any such call inside it. */
  checkOutsideSteps(): void {
    if (this.#working === 0) return;
    const why = "its writes are lost if the step is stored and the handler runs again";
    this.#port.warn(
      `job.onComplete was called during a step, and ${why}; use the step's onComplete option`,
    );
  }

  /** Called when the handler has returned or thrown. */
  async end(): Promise<void> {
    if (this.#state === "parked") return this.#warnOfEarlyPark();
    this.#leave("ended");
    if (this.#busy === 0 || this.#port.signal.aborted) return;
    const idle = new Promise<void>((resolve) => {
      this.#onIdle = resolve;
    });
    await settlesWithin(this.#port.clock, idle, stragglersMs);
  }

  #begin<Value>(
    kind: string,
    name: string,
    check: () => void,
    reach: (loaded: LoadedSteps) => Promise<Reached>,
  ): Promise<Value> {
    const promise = new Awaited<unknown>(() => this.#turnSoon());
    if (this.#state === "parked") this.#warnOfEarlyPark();
    else {
      if (kind !== "step") this.#unknown.add(promise);
      void this.#settle(promise, recheckMs.first, async () => {
        refusing(check);
        this.#checkRunning();
        this.#reserve(name);
        try {
          const loaded = await this.#load();
          this.#port.signal.throwIfAborted();
          this.#countIfNew(loaded, `${kind}/${name}`);
          return await reach(loaded);
        } catch (error) {
          this.#names.delete(name);
          throw error;
        }
      });
    }
    return promise as Promise<Value>;
  }

  /** Never rejects. */
  async #settle(promise: Awaited<unknown>, nextMs: number, reach: () => Promise<Reached>) {
    this.#busy += 1;
    const reached = await reach().catch((error: unknown): Reached => ({ error }));
    this.#busy -= 1;
    this.#unknown.delete(promise);
    if (!("wait" in reached)) {
      if (reached.at === undefined) deliver(promise, reached);
      else this.#replays.push({ promise, ended: reached });
    } else if (this.#state === "running") {
      const { clock } = this.#port;
      const timer = atDate(clock, Math.min(reached.wait.until, dateMsOf(clock) + nextMs), () => {
        this.#recheck(promise, Math.min(2 * nextMs, recheckMs.max), reached.recheck);
      });
      this.#waits.set(promise, { ...reached, timer });
    }
    if (this.#busy === 0) this.#onIdle?.();
    this.#turnSoon();
  }

  #recheck(promise: Awaited<unknown>, nextMs: number, recheck: () => Promise<Reached>): void {
    this.#waits.get(promise)?.timer.cancel();
    this.#waits.delete(promise);
    this.#unknown.add(promise);
    void this.#settle(promise, nextMs, recheck);
  }

  async #reach(kind: "sleep" | "signal", name: string, forMs: number, { steps }: LoadedSteps) {
    const now = () => dateMsOf(this.#port.clock);
    const stored = steps.get(`${kind}/${name}`);
    const until = stored?.until ?? Math.min(NEVER, Math.ceil(Math.floor(now()) + forMs));
    const wait = { kind, name, since: stored?.since ?? Math.floor(now()), until };
    const reachedBy = (step: StoredStep | undefined): Reached =>
      step?.at === undefined
        ? { wait, recheck, openAt: kind === "sleep" ? until - 1 : step?.openAt }
        : { at: step.at, name, value: step.result };
    const recheck = async (openAt?: number) =>
      reachedBy(await this.#port.steps.recheck(openAt ? { ...wait, openAt } : wait));
    if (stored?.at !== undefined || until > now()) return reachedBy(stored);
    // A signal may still arrive, so the store must decide that its wait has timed out.
    if (kind === "signal" || stored === undefined) return await recheck();
    return reachedBy({ ...stored, at: until });
  }

  async #perform(work: () => unknown): Promise<unknown> {
    this.#working += 1;
    try {
      return await work();
    } finally {
      this.#working -= 1;
    }
  }

  #load(): Promise<LoadedSteps> {
    this.#loading ??= this.#port.steps.load().then((loaded) => {
      for (const [key, { bytes, until }] of loaded.steps) {
        // Signals that the handler has not waited for are the sender's to limit.
        if (key.startsWith("signal/") && until === undefined) continue;
        this.#count += 1;
        this.#bytes += bytes;
      }
      return loaded;
    });
    return this.#loading;
  }

  #reserve(name: string): void {
    if (this.#names.has(name)) {
      const advice = "give each step its own name, in a loop with the index";
      throw refused(`the step name ${JSON.stringify(name)} is used twice; ${advice}`);
    }
    this.#names.add(name);
  }

  #countIfNew({ steps }: LoadedSteps, key: string): void {
    if (steps.has(key) || this.#counted.has(key)) return;
    if (this.#count >= STEPS_MAX)
      throw refused(`the job has ${STEPS_MAX} steps, which is the limit; continue in a new job`);
    this.#counted.add(key);
    this.#count += 1;
  }

  #checkRunning(): void {
    if (this.#state === "running") return;
    const { id } = this.#port.attempt;
    throw new EngineError("LOCK_LOST", `the attempt at job ${JSON.stringify(id)} is over`);
  }

  #jsonOf(name: string, result: unknown): string {
    const what = `the result of step ${JSON.stringify(name)}`;
    const json = refusing(() => storableJson(result, what, RESULT_BYTES_MAX));
    this.#bytes += Buffer.byteLength(json);
    if (this.#bytes <= resultsBytesMax) return json;
    const advice = "store results elsewhere and return references";
    throw refused(`with ${what}, the job's steps exceed ${resultsBytesMax} bytes; ${advice}`);
  }

  /** Takes the next turn once the handler has reacted to all that it has got so far. */
  #turnSoon(): void {
    if (this.#isTurnDeferred || (this.#replays.length === 0 && this.#waits.size === 0)) return;
    this.#isTurnDeferred = true;
    this.#port.clock.defer(() => {
      this.#isTurnDeferred = false;
      if (this.#replays.length > 0) this.#replayFirst();
      else this.#parkIfBlocked();
    });
  }

  #replayFirst(): void {
    this.#replays.sort(
      ({ ended: a }, { ended: b }) =>
        b.at! - a.at! ||
        (b.revision ?? 0) - (a.revision ?? 0) ||
        ((a.name ?? "") < (b.name ?? "") ? 1 : -1),
    );
    if (this.#unknown.size === 0) this.#recheckRivals(this.#replays.at(-1)!.ended.at!);
    if (this.#unknown.size > 0) return;
    const { promise, ended } = this.#replays.pop()!;
    // The handler may await a child that has failed only after some other step.
    promise.markHandled();
    deliver(promise, ended);
    this.#turnSoon();
  }

  /** A wait that has ended unnoticed by `at` would lose a race in this run, and win it in the next. */
  #recheckRivals(at: number): void {
    const openAt = Math.max(at, Math.floor(dateMsOf(this.#port.clock)));
    for (const [promise, rival] of this.#waits) {
      if ((rival.openAt ?? 0) >= at) continue;
      const recheck = async () => ({ ...(await rival.recheck(openAt)), openAt });
      this.#recheck(promise, recheckMs.first, recheck);
    }
  }

  #parkIfBlocked(): void {
    if (this.#busy > 0 || this.#state !== "running") return;
    const waits = [...this.#waits].flatMap(([promise, { wait }]) =>
      promise.isAwaited ? wait : [],
    );
    if (waits.length === 0) return;
    this.#leave("parked");
    this.#port.park(waits);
  }

  #leave(state: "parked" | "ended"): void {
    this.#state = state;
    for (const { timer } of this.#waits.values()) timer.cancel();
    this.#waits.clear();
  }

  #warnOfEarlyPark(): void {
    const advice = "while a wait is open, do all other work in steps";
    this.#port.warn(`its handler continued after the job had given up its slot to wait; ${advice}`);
  }
}

function deliver(promise: Awaited<unknown>, ended: Ended): void {
  if ("error" in ended) promise.fail(ended.error);
  else promise.fulfill(ended.value);
}
