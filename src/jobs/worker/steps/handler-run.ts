import type { Task } from "../../../coordination/internal/task.ts";
import { settlesWithin } from "../../../coordination/internal/waiting.ts";
import { dateMsOf } from "../../../coordination/recipe-ports.ts";
import { checkStepName } from "../../api/argument-checks.ts";
import type { StepOptions } from "../../api/handler-types.ts";
import { isPermanent, JobCanceledError } from "../../api/job-errors.ts";
import type { CallKind, JournalEntry } from "../../store/journal-entry.ts";
import type { AttemptPort } from "./attempt-port.ts";
import { Call, type Ended, overError, refused, refusing } from "./call.ts";
import { delaysCancellation } from "./cancellation.ts";
import { declareInReplay } from "./declare-undo.ts";
import type { Emitter } from "./emitter.ts";
import { Journal } from "./journal.ts";
import { OpenWaits, type Wait } from "./open-waits.ts";
import { Pauser } from "./pauser.ts";
import { CAN_REJECT_QUIETLY, quietly } from "./quiet-rejection.ts";
import { Refusals } from "./refusals.ts";
import { ReplayCheck } from "./replay-check.ts";
import { ReplayOrder } from "./replay-order.ts";
import { reviewEnd } from "./review-end.ts";
import { Scheduler } from "./scheduler.ts";
import { Undoing } from "./undoing.ts";
import { type StepAttempt, WorkingSteps } from "./working-steps.ts";

/** What a run leaves to the next, if the handler starts again within an attempt. */
export interface RunMemory {
  /** The errors of steps without `attempts`, as their functions threw them, by the key of the entry. */
  readonly originals: Map<string, unknown>;
  /** The failures for which a replayed error will not do. */
  readonly needsOriginal: Set<string>;
  /** Whether the handler is known to do other work while it seems to wait. */
  readonly hasOtherWork?: true;
  readonly check?: ReplayCheck | undefined;
}

type Conclusion = Ended | RunMemory | undefined;

export interface RunSetup {
  readonly port: AttemptPort;
  readonly task: Task;
  readonly memory: RunMemory | undefined;
  /** When the handler was called, and whether that call has yet to return its promise. */
  readonly startedMs: number;
  readonly isStarting: boolean;
  /** Whether the handler has read `job.attemptsMax`. */
  readonly knowsLimit: boolean;
  /** Set once the handler has emitted a value. */
  readonly emitter: Emitter | undefined;
  emit(value: unknown, step: StepAttempt): void;
  /** One of these is called, unless the job pauses. */
  finish(outcome: Ended): void;
  restart(memory: RunMemory): void;
}

/** A handler that has ended waits this long for its running steps, so that their results are stored. */
const runningStepsMsMax = 30_000;
/** An undo that overtook its step would find nothing to undo, so a job that has failed waits longer for those. */
const undoableStepsMsMax = 600_000;
/** Work beside other calls may have begun at any time. It is assumed to have taken at most this long. */
const concurrentLagMsMax = 60_000;

/**
 * The calls of one run of a handler. A call is busy, gated or waiting until it gets its place in the
 * journal's order, and `Scheduler` decides when it moves on. An abandoned run's promises never settle,
 * so no `catch` or `finally` can notice a pause.
 */
export class HandlerRun {
  readonly port: AttemptPort;
  readonly task: Task;
  readonly memory: RunMemory;
  readonly check: ReplayCheck | undefined;
  readonly pauser: Pauser;
  /** Both are set before any call goes ahead. */
  journal!: Journal;
  order!: ReplayOrder;
  waits: OpenWaits | undefined;
  /** Set with the journal, if the attempt is to undo the job's steps. */
  undoing: Undoing | undefined;
  state: "running" | "ended" | "abandoned" = "running";
  /** The calls whose outcome the handler has not got, and those of them that are at work. */
  readonly open = new Set<Call>();
  readonly busy = new Set<Call>();
  /** The calls that may not start their work yet, each with the function that lets it. */
  readonly gated = new Map<Call, () => void>();
  readonly working: WorkingSteps;
  /** The steps without `attempts` that have failed. */
  readonly failed: Call[] = [];
  /** The calls whose outcome, and whose failure, the handler has got last. */
  lastDelivered: Call | undefined;
  lastFailed: Call | undefined;
  /** Like `lastDelivered`, but an offer counts too. */
  lastGiven: Call | undefined;
  /** The last step with `attempts` whose result the handler has got. */
  lastWithAttempts: Call | undefined;
  /** Whether the handler has got the failure of children, or of a step with `attempts`. */
  hasFinalFailure = false;
  /** Whether the run has done more than replay since it loaded the journal. */
  isStale = false;
  /** Grows with each call and each outcome. */
  progress = 0;
  readonly #setup: RunSetup;
  readonly #scheduler = new Scheduler(this);
  readonly #refusals = new Refusals(this);
  #loading: Promise<void> | undefined;
  #loadedAt = 0;
  /** Whether the handler is still in the microtasks that its start or the last outcome has set off. */
  #isReacting: boolean;
  #reactedMs: number;
  /** Whether the journal lacks any sign that the handler has continued after the last failure. */
  #followsFailure = false;
  #hasFreshFailure = false;
  #hasReturned = false;
  #onTaken: (() => void) | undefined;
  #isAdvanceDue = false;
  #onIdle: (() => void) | undefined;

  constructor(setup: RunSetup) {
    const { port } = setup;
    this.#setup = setup;
    this.port = port;
    this.task = setup.task;
    this.working = new WorkingSteps(setup.task);
    this.memory = setup.memory ?? { originals: new Map(), needsOriginal: new Set() };
    const isChecked = port.settings.checkReplay && !port.isUndoing;
    this.check = isChecked ? new ReplayCheck(this.memory.check) : undefined;
    this.pauser = new Pauser(port, this.memory.hasOtherWork === true, () => this.advanceSoon());
    this.#isReacting = setup.isStarting;
    this.#reactedMs = setup.startedMs;
    port.onNotice = () => this.#onNotice();
    this.advanceSoon();
  }

  /** Whether a graceful cancellation is to reach the handler next. */
  get isCanceling(): boolean {
    const { loaded, hasCanceled } = this.journal;
    if (loaded.cancellation === undefined || hasCanceled) return false;
    return ![...this.open].some(delaysCancellation);
  }

  get isReacting(): boolean {
    return this.#isReacting;
  }

  /**
   * Whether a step that is stored now shows that the job has got past its earlier failures. A step in a `catch`
   * block does not. Neither does one that is named after the attempt, which would earn attempts forever.
   */
  get earnsAttempts(): boolean {
    const { attempt, attemptsMax } = this.port.attempt;
    // A handler that knows that this attempt is its last may be cleaning up.
    if (attempt === 1 || (attempt === attemptsMax && this.#setup.knowsLimit)) return false;
    return !this.#hasFreshFailure && this.journal.unreached.size === 0;
  }

  emit(value: unknown, step: StepAttempt): void {
    this.#setup.emit(value, step);
  }

  now(): number {
    return Math.floor(dateMsOf(this.port.clock));
  }

  /** Starts a call of the handler. `reach` must end in `replay`, `record`, `settle` or `wait`. */
  begin(
    kind: CallKind,
    name: string,
    reach: (call: Call) => Promise<void> | void,
    options?: StepOptions<unknown>,
  ): Promise<never> {
    if (this.#onTaken !== undefined) this.#acceptOffer();
    this.#setup.emitter?.settle();
    const scopes = this.task.enclosures();
    const outer = this.working.current(scopes);
    if (outer !== undefined && this.undoing !== undefined)
      return Promise.reject(
        refused(`${JSON.stringify(outer.call.name)} cannot call steps or waits`),
      );
    const call = new Call(kind, name, this.#newEntry(kind, outer?.call), this.#onAwaited);
    call.options = options;
    call.scopes = scopes;
    call.outer = outer;
    call.round = this.#refusals.round;
    call.followsFinalFailure = this.hasFinalFailure && isFinalFailure(this.lastDelivered!);
    const otherPath = this.check?.checkCall(call);
    if (otherPath !== undefined) this.fail(otherPath);
    if (this.state === "running") {
      if (this.open.size === 1 && call.entry.isConcurrent)
        for (const other of this.open) other.update({ isConcurrent: true });
      if (call.isEnclosed) this.port.signal.addEventListener("abort", this.#onAbort);
      this.open.add(call);
      this.busy.add(call);
      this.progress += 1;
      if (!call.entry.within) this.pauser.calls += 1;
      this.pauser.onActivity();
      void this.#drive(call, reach);
      this.advanceSoon();
    } else {
      this.pauser.onContinued();
      const isRefused =
        this.state === "ended" ||
        call.isEnclosed ||
        (this.undoing?.refusesSteps && kind === "step");
      if (isRefused && this.#refusals.count(call))
        call.promise.fail(quietly(overError(this.port.attempt.id)));
    }
    return call.promise as Promise<unknown> as Promise<never>;
  }

  /** Resolves when a call may have effects. Returns `undefined` if it may at once. */
  admit(call: Call): Promise<void> | undefined {
    const mustWait = this.#scheduler.mustGate(call);
    if (!mustWait && this.journal.loaded.guard !== undefined) this.journal.setGuard(undefined);
    if (mustWait || this.#followsFailure || !this.journal.isSaved || isLateConcurrent(call))
      return this.#admitLater(call, mustWait);
    this.port.throwIfAborted();
    return undefined;
  }

  wait(wait: Wait): void {
    this.#rest(wait.call);
    if (this.state !== "running") return this.#unwind(wait.call);
    this.waits ??= new OpenWaits(this, this.#loadedAt);
    this.waits.add(wait, this.isStale);
    this.#storeConcurrentCalls(wait.call);
  }

  /** Suspends the work of a call until a deadline. The job may pause meanwhile. */
  hold(call: Call, reason: Pick<Wait, "kind" | "until" | "why" | "keepsSlot">): Promise<void> {
    return new Promise((resolve) => {
      const onEnd = (): void => {
        this.busy.add(call);
        resolve();
      };
      this.wait({ ...reason, call, onEnd });
    });
  }

  /** Queues a call at its stored place. Without an outcome, later calls wait for its `settle`. */
  replay(call: Call, outcome: Ended | undefined): void {
    this.order.add(call);
    if (outcome !== undefined) this.settle(call, outcome);
  }

  /** Gives a call the next place in the order. */
  enqueue(call: Call, at: number): void {
    call.update({ order: this.journal.nextOrder(), at });
    call.isFresh = true;
    this.order.add(call);
  }

  /** Takes a call's place away again, because its result was not stored. */
  withdraw(call: Call): void {
    this.order.remove(call);
    call.update({ order: undefined, at: undefined });
    this.advanceSoon();
  }

  /** Appends an outcome to the journal. */
  record<Entry extends JournalEntry>(
    call: Call<Entry>,
    fields: Partial<Entry>,
    outcome: Ended,
  ): void {
    call.update(fields);
    this.enqueue(call, fields.at ?? this.now());
    this.journal.set(call.key, call.entry);
    this.settle(call, outcome);
  }

  /** Lets the handler have the outcome of a queued call, in its turn. */
  settle(call: Call, outcome: Ended): void {
    call.outcome = outcome;
    if (call.entry.kind === "failure") this.failed.push(call);
    this.#rest(call);
    if (call.entry.within) this.#resolve(call, outcome);
    else if (this.state === "abandoned") this.#unwind(call);
  }

  /** Like `settle`, for a result that has been stored. A lone step needs no move of the scheduler. */
  settleSaved(call: Call, outcome: Ended): void {
    const isAlone = this.open.size === 1 && this.order.missing.size === 0 && !call.entry.within;
    if (!isAlone || this.#isReacting || this.state !== "running" || this.check !== undefined)
      return this.settle(call, outcome);
    call.outcome = outcome;
    this.busy.delete(call);
    this.deliver(call);
  }

  /** Resolves a call without a place in the order. Only an undoing, which stores no outcome, may do that. */
  skip(call: Call, value: unknown): void {
    this.#resolve(call, { value });
  }

  deliver(call: Call): void {
    this.order.onDelivered(call);
    this.check?.onDelivered();
    this.#refusals.onDelivered();
    this.#setup.emitter?.settle();
    this.lastDelivered = this.lastGiven = call;
    // The handler undoes its work after a cancellation too.
    if (call.entry.threw !== undefined) this.#followsFailure = true;
    if (call.entry.threw === "failure") {
      this.lastFailed = call;
      this.hasFinalFailure ||= isFinalFailure(call);
      this.#hasFreshFailure ||= call.isFresh;
    } else if (call.kind === "step" && call.entry.threw === undefined && this.#hasAttempts(call))
      this.lastWithAttempts = call;
    this.#isReacting = true;
    this.#reactedMs = this.port.clock.nowMs();
    this.#resolve(call, call.outcome!);
  }

  /** Whether the handler has got a value that is not in the journal. Only a pause can take that back. */
  get hasOffer(): boolean {
    return this.#onTaken !== undefined;
  }

  /** Resolves a call on trial. If the handler makes another call or ends, `onTaken` must deliver it. */
  offer(call: Call, value: unknown, onTaken: () => void): void {
    this.#onTaken = onTaken;
    this.#setup.emitter?.settle();
    this.lastGiven = call;
    this.#isReacting = true;
    this.pauser.onActivity();
    call.promise.fulfill(value);
    this.advanceSoon();
  }

  #acceptOffer(): void {
    const [onTaken, isReacting, reactedMs] = [this.#onTaken!, this.#isReacting, this.#reactedMs];
    this.#onTaken = undefined;
    // Work from before the offer may have ended just now.
    if (!isReacting && this.pauser.restMs === 0) return this.restart({ hasOtherWork: true });
    onTaken();
    [this.#isReacting, this.#reactedMs] = [isReacting, reactedMs];
  }

  /** Lets the scheduler act once the handler has reacted to all that it has got so far. */
  advanceSoon(): void {
    if (this.#isAdvanceDue) return;
    this.#isAdvanceDue = true;
    void settled.then(this.#afterMicrotasks);
  }

  /** Called when the handler has returned or thrown. */
  end(outcome: Ended): void {
    if (this.#onTaken !== undefined) this.#acceptOffer();
    if (this.state !== "running") return this.pauser.onContinued();
    const isPrompt = this.#isReacting;
    this.#hasReturned = "value" in outcome;
    const why = "error" in outcome ? outcome : { value: "the handler returns before it" };
    if (this.undoing !== undefined) return this.undoing.onEnd(why);
    // The journal may have yet to load, and with it the undoing.
    this.conclude("ended", () => this.undoing?.undoAll(why) ?? reviewEnd(this, outcome, isPrompt));
  }

  /** Fails the attempt in a way that the handler cannot catch. */
  fail(error: unknown): void {
    this.conclude("abandoned", () => this.undoing?.undoAll({ error }) ?? { error });
  }

  /** Abandons the run and calls the handler again. */
  restart(more?: Pick<RunMemory, "hasOtherWork">): void {
    this.conclude("abandoned", () => ({ ...this.memory, ...more, check: this.check }));
  }

  leave(state: "ended" | "abandoned"): void {
    this.state = state;
    if (state === "abandoned") {
      this.#setup.emitter?.settle();
      this.task.abandon();
    }
    this.#onTaken = undefined;
    this.waits?.close();
    this.pauser.onActivity();
    this.#scheduler.stop();
    for (const call of this.open) if (!this.busy.has(call)) this.#unwind(call);
  }

  get #mayUndoRunningStep(): boolean {
    return !this.#hasReturned && [...this.busy].some(({ options }) => options?.undo);
  }

  #hasAttempts({ options }: Call): boolean {
    return Boolean(options?.attempts ?? this.port.settings.stepDefaults?.attempts);
  }

  #newEntry(kind: CallKind, outer: Call | undefined): JournalEntry {
    const within = outer && (outer.entry.within ?? outer.name);
    const isConcurrent = (this.open.size > 0 && !within) || undefined;
    const entry = { kind, after: this.order?.last ?? 0, since: this.now(), isConcurrent };
    if (within) return { ...entry, lagMs: 0, within, parent: outer!.name };
    if (this.#isReacting) return entry;
    const nowMs = this.port.clock.nowMs();
    const besideMs = isConcurrent ? Math.min(concurrentLagMsMax, nowMs - this.#setup.startedMs) : 0;
    this.isStale = true;
    return { ...entry, lagMs: Math.ceil(Math.max(besideMs, nowMs - this.#reactedMs)) };
  }

  /** Never rejects. */
  async #drive(call: Call, reach: (call: Call) => Promise<void> | void): Promise<void> {
    try {
      await this.#load();
      refusing(() => checkStepName(call.kind, call.name));
      this.port.throwIfAborted();
      this.journal.attach(call, this.open);
      if (call.isKnown) this.order.onMade(call);
      if (call.options?.undo && !this.undoing) declareInReplay(this, call);
      if (this.undoing?.onCall(call) === false) this.#rest(call);
      else if (call.entry.threw !== "cancellation") await reach(call);
      else this.replay(call, { error: new JobCanceledError(this.port.attempt.id) });
      if (this.state === "running") return;
      this.#rest(call);
      this.#unwind(call);
    } catch (error) {
      this.#rest(call);
      if (this.state === "abandoned") this.#unwind(call);
      // A `catch` would take our refusal for a failure of the work, and might undo that work.
      else if (this.state === "running" && isPermanent(error)) this.fail(error);
      else this.#refuse(call, error);
    }
  }

  #load(): Promise<void> {
    if (this.#loading !== undefined) return this.#loading;
    const { steps, terms } = this.port;
    this.#loadedAt = this.now();
    this.#loading = steps.load().then((loaded) => {
      const isStrict = this.check !== undefined;
      this.journal = new Journal(loaded, steps, terms.stepsMax);
      this.order = new ReplayOrder(loaded.entries, { isStrict, timeoutMs: terms.timeoutMs });
      if (this.port.isUndoing) this.undoing = new Undoing(this);
      this.#onNotice();
    });
    return this.#loading;
  }

  async #admitLater(call: Call, isGated: boolean): Promise<void> {
    if (isGated) {
      this.#rest(call);
      if (this.state !== "running") this.#unwind(call);
      await new Promise<void>((resolve) => this.gated.set(call, resolve));
      this.journal.setGuard(undefined);
    }
    this.#storeConcurrentCalls(call);
    // After a crash in this call, the failure must not look like one that the handler has let through.
    if (this.#followsFailure && !call.isKnown) this.journal.set(call.key, call.entry);
    if (call.entry.after === this.order.last) this.#followsFailure = false;
    await this.journal.flush();
    this.port.throwIfAborted();
    if (this.isCanceling && !call.entry.within) await this.#admitLater(call, true);
  }

  /** A replay must know about a call that came late, or the calls beside it could overtake it. */
  #storeConcurrentCalls(call: Call): void {
    if (!isLateConcurrent(call)) return;
    for (const { key, entry } of this.open) {
      const isNoted = key === "" || this.journal.loaded.entries.get(key)?.isConcurrent;
      if (!isNoted && entry.order === undefined) this.journal.set(key, entry);
    }
  }

  #rest(call: Call): void {
    this.busy.delete(call);
    if (this.busy.size === 0) this.#onIdle?.();
    this.advanceSoon();
  }

  #resolve(call: Call, outcome: Ended): void {
    if (!this.open.delete(call)) return;
    this.order?.remove(call);
    this.journal?.detach(call);
    this.progress += 1;
    this.pauser.onActivity();
    if ("error" in outcome) call.promise.fail(outcome.error);
    else call.promise.fulfill(outcome.value);
    this.advanceSoon();
  }

  /**
   * Rejects a call that will get no outcome, if a lock or transaction would otherwise never end. So it does for a
   * step that the handler's end has left in its backoff, which may hold a permit of the program's own pool.
   */
  #unwind(call: Call): void {
    if (this.state === "ended" && call.outcome !== undefined) return;
    const isLeft = this.state === "ended" && call.kind === "step" && CAN_REJECT_QUIETLY;
    if (isLeft || call.isEnclosed || this.task.isHolding)
      this.#refuse(call, quietly(overError(this.port.attempt.id)));
  }

  /** Rejects a call, unless the handler only catches the error and calls again. Then the run ends with it. */
  #refuse(call: Call, error: unknown): void {
    if (this.#refusals.count(call)) this.#resolve(call, { error });
    else this.fail(error);
  }

  #onNotice(): void {
    if (this.journal === undefined) return;
    const { notices, attempt } = this.port;
    if (notices.isCanceling)
      this.journal.loaded.cancellation ??= {
        at: this.now(),
        revision: Number.POSITIVE_INFINITY,
        bytes: 0,
      };
    if (this.isCanceling)
      for (const { signal } of this.busy) signal?.abort(() => new JobCanceledError(attempt.id));
    this.pauser.onActivity();
    this.advanceSoon();
  }

  readonly #onAbort = (): void => {
    if (this.state !== "running") return;
    const isEnclosed = [...this.open].some((call) => call.isEnclosed && !this.busy.has(call));
    if (isEnclosed) this.fail(this.port.signal.reason);
  };

  readonly #onAwaited = (call: Call): void => {
    if (!this.open.has(call) || this.busy.has(call)) return;
    if (!call.isEnclosed) call.scopes = this.task.enclosures();
    if (this.state === "running") return this.advanceSoon();
    this.pauser.onLateAwait(call);
    this.#unwind(call);
  };

  readonly #afterMicrotasks = (): void => {
    const { clock } = this.port;
    if (clock.soon === undefined) clock.defer(this.#advance);
    else clock.soon(this.#advance);
  };

  readonly #advance = (): void => {
    this.#isAdvanceDue = this.#isReacting = false;
    try {
      if (this.journal !== undefined) this.#scheduler.advance();
    } catch (error) {
      this.fail(error);
    }
  };

  /**
   * Stops giving outcomes to the handler, and waits for the running steps and the journal. `decide` returns the
   * attempt's outcome, the memory for a restart, or nothing if it has handed the job back.
   */
  conclude(state: "ended" | "abandoned", decide: () => Promise<Conclusion> | Conclusion): void {
    if (this.state !== "running") return;
    this.leave(state);
    const conclusion = async (): Promise<Conclusion> => {
      const { port } = this;
      if (this.busy.size > 0) {
        const idle = new Promise<void>((resolve) => {
          this.#onIdle = resolve;
        });
        await settlesWithin(
          port.clock,
          idle,
          this.#mayUndoRunningStep ? undoableStepsMsMax : runningStepsMsMax,
        );
      }
      if (this.journal === undefined) await this.#load();
      const decided = decide();
      const next = decided instanceof Promise ? await decided : decided;
      if (next !== undefined && "value" in next) port.onReturned?.();
      if (!this.journal.isSaved && !port.signal.aborted) await this.journal.flush();
      if (next === undefined || !("originals" in next)) return next;
      await port.resetData();
      port.throwIfAborted();
      return next;
    };
    conclusion().then(
      (next) =>
        next && ("originals" in next ? this.#setup.restart(next) : this.#setup.finish(next)),
      (error: unknown) => this.#setup.finish({ error }),
    );
  }
}

const settled = Promise.resolve();

function isLateConcurrent({ entry, isKnown }: Call): boolean {
  return entry.isConcurrent === true && entry.lagMs !== undefined && !isKnown;
}

function isFinalFailure({ entry }: Call): boolean {
  return entry.threw === "failure" && entry.kind !== "failure";
}
