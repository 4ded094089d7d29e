import { EngineError } from "../../base/errors.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import { LazySignal } from "../../coordination/internal/lazy-signal.ts";
import { type Check, checked } from "../../coordination/map/codec.ts";
import type { JobAttempt } from "../api/handler-types.ts";
import {
  DeadlineExceededError,
  describeError,
  failedStepOf,
  isCancellation,
  isPermanent,
  isRetryLater,
  PermanentFailure,
} from "../api/job-errors.ts";
import type { JobContexts } from "../api/trace-context.ts";
import { isTracing, type JobSpan, startRunSpan, startStepSpan } from "../api/trace-spans.ts";
import { givenAttempts } from "../store/attempts.ts";
import {
  type ActiveEntry,
  type EarlyPause,
  EXTENDED,
  isLinked,
  type JobRecord,
  missingPart,
  parse,
  type StoredJob,
} from "../store/job-record.ts";
import { isFinalFailure, type Outcome, type Pause, usesLastAttempt } from "../store/outcome.ts";
import type { QueueStore } from "../store/queue-store.ts";
import { isUndoing } from "../store/undoing.ts";
import type { Claim } from "./claims.ts";
import type { ClockLead } from "./clock-lead.ts";
import { DeadlineTimer } from "./deadline-timer.ts";
import { type Ending, unrecorded } from "./end-attempt.ts";
import type { Handlers } from "./handlers.ts";
import { OutputWriter } from "./output/output-writer.ts";
import type { PauseMonitor } from "./pause-monitor.ts";
import { ProgressWriter } from "./progress-writer.ts";
import type { ReservePolicy } from "./reserve-policy.ts";
import { resultJson } from "./result-json.ts";
import type { Permit } from "./start-window.ts";
import { StepTracker } from "./step-tracker.ts";
import {
  type Activity,
  type AttemptPort,
  type Notices,
  type RunTerms,
  STOP_GRACE_MS,
  type StepFailure,
  type StepSettings,
  type Write,
} from "./steps/attempt-port.ts";
import { AttemptStore } from "./steps/attempt-store.ts";
import { overError, pausedError } from "./steps/call.ts";
import type { JournalCache } from "./steps/journal-cache.ts";
import type { SharedWrites } from "./steps/shared-writes.ts";
import { IN_SLOT_MS_MAX } from "./steps/wait-calls.ts";
import type { WorkerReports } from "./worker-reports.ts";

/** The parts of a worker that its attempts use. */
export interface AttemptHost<Data> {
  readonly store: QueueStore;
  readonly reports: WorkerReports<Data>;
  readonly sharedWrites: SharedWrites;
  readonly journals: JournalCache;
  stepsMax(): number;
  readonly reserve: ReservePolicy;
  readonly settings: StepSettings;
  readonly check: Check<Data> | undefined;
  readonly contexts: JobContexts;
  readonly pauses: PauseMonitor;
  readonly lead: ClockLead;
  /** The notices that apply to all attempts of the worker. */
  notices: Notices;
  /** Called directly before the handler of a job that has a group. */
  onStarted(group: string, id: string): void;
  onEnded(job: RunningJob<Data>): void;
  /** Called for each failed attempt of a step with `attempts`, except for its last. */
  onStepFailed(job: RunningJob<Data>, failure: StepFailure): void;
  /** Called when a step succeeds in another attempt than the first. */
  onStepRecovered(job: RunningJob<Data>, attempt: number): void;
  /** Called with the store's refusal when a job has to wait for free space. */
  onFull(job: RunningJob<Data>, error: unknown): void;
}

/** One attempt, from its claim until its outcome is known. The first outcome counts. */
export class RunningJob<Data = unknown> implements AttemptPort<Data> {
  readonly claim: Claim;
  readonly writes: Write[] = [];
  outcome: Outcome | undefined;
  /** The thrown value, if the outcome is `failed` or `crashed`. */
  error: unknown;
  onNotice: (() => void) | undefined;
  readonly settings: StepSettings;
  output: OutputWriter | undefined;
  span: JobSpan | undefined;
  /** Set under the rate limit of its group. */
  groupPermit: Permit | undefined;
  readonly isResumed: boolean;
  readonly isUndoing: boolean;
  #isCanceling = false;
  #isBackingOff = false;
  #isStopped = false;
  /** Whether the attempt itself must remove its job. */
  #isCanceled = false;
  /** The fields of `job` that the handler has read. A first attempt does not report them. */
  #read: { readonly attempt?: true; readonly attemptsMax?: true } | undefined;
  /** Whether the failure looked like the last, so that it has no delay for a retry. */
  #lacksDelay = false;
  readonly #signal = new LazySignal();
  readonly #host: AttemptHost<Data>;
  #data: Data | undefined;
  #timer: Timer | undefined;
  #graceTimer: Timer | undefined;
  #deadline: DeadlineTimer | undefined;
  /** Set at the job's timeout or deadline. It becomes the outcome, however the handler then ends. */
  #timeout: { readonly outcome: Outcome; readonly error: unknown } | undefined;
  #steps: AttemptStore | undefined;
  #progress: ProgressWriter | undefined;
  #tracker: StepTracker | undefined;
  #longSteps: ProgressWriter | undefined;

  constructor(claim: Claim, host: AttemptHost<Data>) {
    this.claim = claim;
    this.#host = host;
    this.settings = host.settings;
    const { record } = claim.job;
    this.isResumed = record.version === EXTENDED && record.startedAt !== undefined;
    this.isUndoing = record.undo !== undefined && isUndoing(record);
  }

  get attempt(): JobAttempt<Data> {
    return attemptOf(this.claim.job, this.#data as Data);
  }

  get token(): number {
    return this.claim.job.claim.token;
  }

  get queue(): string {
    return this.#host.store.name;
  }

  get clock(): Clock {
    return this.#host.store.clock;
  }

  get signal(): AbortSignal {
    return this.#signal.signal;
  }

  get steps(): AttemptStore {
    this.#steps ??= new AttemptStore(this.#host.store, this);
    return this.#steps;
  }

  get terms(): RunTerms {
    const { record } = this.claim.job;
    const { backoff, timeoutMs, wokenAt, isRechecked, earlyPause } = record;
    // A child's id is never given to another job, but a retry may add the same child again.
    const incarnation = record.parent
      ? ""
      : `${record.addedAt} ${record.nonce ?? record.dedupe?.order ?? ""}`;
    const undoFailures = record.undo?.failures ?? 0;
    const stepsMax = this.#host.stepsMax();
    return {
      backoff,
      timeoutMs,
      wokenAt,
      isRechecked,
      earlyPause,
      incarnation,
      stepsMax,
      undoFailures,
    };
  }

  get notices(): Notices {
    return this.#isCanceling ? { ...this.#host.notices, isCanceling: true } : this.#host.notices;
  }

  get sharedWrites(): SharedWrites {
    return this.#host.sharedWrites;
  }

  get journals(): JournalCache {
    return this.#host.journals;
  }

  get reserve(): ReservePolicy {
    return this.#host.reserve;
  }

  get isOver(): boolean {
    return this.outcome !== undefined;
  }

  get isFinalFailure(): boolean {
    return this.outcome !== undefined && isFinalFailure(this.outcome, this.claim.job.record);
  }

  /** A write that was in flight at the attempt's end may change what a failure means. */
  get mayFailFinally(): boolean {
    const { kind } = this.outcome!;
    const isFailure = kind === "failed" || kind === "crashed" || kind === "undone";
    return this.isFinalFailure || (isFailure && !this.knowsJob);
  }

  get usesLastAttempt(): boolean {
    return this.outcome !== undefined && usesLastAttempt(this.outcome, this.claim.job.record);
  }

  /** The last report of progress, unless it is stored. */
  get unsavedProgress(): string | undefined {
    return this.#progress?.unsaved;
  }

  /** Whether the stored job is as the claim has it, unless it has changed without this worker's knowing. */
  get knowsJob(): boolean {
    if (this.isUndoing || this.#isCanceling || this.#steps?.knowsRecord === false) return false;
    return !this.#isStopped && this.outcome?.kind !== "crashed" && !this.claim.job.record.hasMail;
  }

  /** Whether this is the job's first run, and it has stored no step, output or progress. */
  get hasStoredNothing(): boolean {
    return !this.isResumed && this.#steps === undefined && this.#progress === undefined;
  }

  /** Whether recording the outcome changes only the job's own keys, and needs no read. */
  get endsPlainly(): boolean {
    const outcome = this.outcome!;
    const { record } = this.claim.job;
    if (this.writes.length > 0 || record.group !== undefined || isLinked(record)) return false;
    if (record.hasMail || this.isUndoing) return false;
    if (this.#steps?.knowsRecord === false || this.#progress?.unsaved !== undefined) return false;
    if (outcome.kind === "canceled") return false;
    return outcome.kind === "postponed" ? !outcome.pausesQueue : outcome.kind !== "parked";
  }

  /** Never rejects. */
  async run(handlers: Handlers<Data>): Promise<void> {
    try {
      if (isTracing()) this.span = this.inContext(() => startRunSpan(this.queue, this.claim.job));
      this.resetData();
      if (handlers.reserve !== undefined) {
        if (!(await handlers.reserve(this))) this.skip();
        if (this.outcome !== undefined) return;
      }
      const { id, record } = this.claim.job;
      if (record.deadline !== undefined && !this.isUndoing) {
        const started = this.#watchDeadline(record.deadline);
        if (this.#deadline!.hasPassed) await started;
        if (this.#timeout !== undefined) this.#fail(this.#timeout.error);
        if (this.outcome !== undefined) return;
      }
      if (record.timeoutMs !== undefined) this.#startTimer();
      if (record.group !== undefined) this.#host.onStarted(record.group, id);
      const result = await handlers.run(this);
      if (this.outcome !== undefined) return;
      if (this.isUndoing) this.#end({ kind: "undone" });
      else this.#end({ kind: "completed", result: this.#jsonOf(result) });
    } catch (error) {
      this.#fail(error);
    }
  }

  throwIfAborted(): void {
    this.#signal.throwIfAborted();
  }

  addWrite(write: Write): void {
    if ((this.outcome ?? this.#timeout) === undefined) return void this.writes.push(write);
    const message = `the attempt at job ${JSON.stringify(this.claim.job.id)} is over, so its writes are refused`;
    throw new EngineError("LOCK_LOST", message);
  }

  report(json: string): void {
    if (this.outcome !== undefined) return;
    this.#progress ??= this.#reportsTo(this.#host.store.keys.progress(this.claim.job.id));
    this.#progress.report(json);
  }

  observe(activity: Activity): void {
    if (this.outcome !== undefined) return;
    switch (activity.kind) {
      case "started":
        return this.#onStepStarted(activity);
      case "returned":
        if (activity.attempt > 1) this.#host.onStepRecovered(this, activity.attempt);
        return this.#tracker?.ended(activity.name, undefined);
      case "threw":
        return this.#tracker?.ended(activity.name, activity);
      case "timedOut":
        return;
      case "backingOff":
        return this.#startTimer(IN_SLOT_MS_MAX);
      case "read":
        this.#read = { ...this.#read, [activity.field]: true };
        return;
      case "retrying":
        return this.#host.onStepFailed(this, activity);
      case "blamed":
        this.#tracker ??= this.#newTracker();
        this.#tracker.blamed = activity;
        return;
      default:
        this.output ??= new OutputWriter(this.#host.store, this);
        this.output.add(activity);
    }
  }

  inContext<T>(start: () => T): T {
    const { span } = this;
    return this.#host.contexts(
      this.claim.job.record.trace,
      span ? () => span.activate(start) : start,
    );
  }

  endSpan(ending: Ending): void {
    const { kind } = this.outcome!;
    if (ending === "lost" || ending === "unknown")
      this.span!.fail(unrecorded(ending, this.claim.job.id));
    else if (kind === "failed" && ending === "recorded") this.span!.fail(this.error);
    this.span!.end(ending !== "recorded" ? ending : kind === "parked" ? "paused" : kind);
  }

  onReturned(): void {
    if (this.#deadline?.hasPassed !== false) return;
    this.#deadline.stop();
    this.#deadline = undefined;
  }

  park(pause: Pause): void {
    if (this.outcome !== undefined) return;
    this.#end({ kind: "parked", pause });
    if (!pause.keepsSignal) this.#signal.abort(pausedError);
  }

  resume(earlyPause: EarlyPause): void {
    this.#signal.abort(pausedError);
    this.#host.pauses.onContinued({ id: this.claim.job.id, token: this.token }, earlyPause);
  }

  onClaimRead(entry: ActiveEntry | undefined): void {
    const { id, record } = this.claim.job;
    const mayHaveSteps =
      this.#steps?.isUsed || (record.startedAt !== undefined && !entry?.hasNoSteps);
    if (entry === undefined) {
      if (this.outcome === undefined) this.stop(() => overError(id));
    } else if (entry.isCanceled || (entry.isOrphan && !mayHaveSteps)) {
      this.#isCanceled = !entry.isCanceled;
      this.stop(() => new EngineError("LOCK_LOST", `job ${JSON.stringify(id)} was canceled`));
    } else if (entry.isCanceling && !this.#isCanceling) {
      this.#isCanceling = true;
      this.onNotice?.();
    }
  }

  /** Takes over the stored record. A step that was being stored at the end may have earned a retry. */
  onRecordRead(record: JobRecord): void {
    this.claim.job = { ...this.claim.job, record };
    if (!this.#lacksDelay || this.outcome?.kind !== "failed" || this.usesLastAttempt) return;
    this.#lacksDelay = false;
    this.outcome = { ...this.outcome, delayMs: this.#delayAfter(this.error) };
  }

  warn(message: string): void {
    this.#host.reports.misuse(this.claim.job.id, message);
  }

  onFull(error: unknown): void {
    this.#host.onFull(this, error);
  }

  /** Aborts the signal. If the handler does not end soon, the attempt ends without it. */
  stop(reason: () => unknown): void {
    this.#isStopped = true;
    this.#signal.abort(reason);
    if (this.outcome !== undefined) return;
    this.#graceTimer ??= this.clock.setTimer(STOP_GRACE_MS, () => this.#fail(reason()));
  }

  /** Aborts the signal and hands the job back without waiting for the handler. */
  release(reason: () => unknown): void {
    if (this.outcome !== undefined) return;
    this.#signal.abort(reason);
    this.#end({ kind: "released" });
  }

  /** Hands back a job whose handler was never called, and its permits. With `runAt`, it is delayed. */
  skip(runAt?: number): void {
    const permits = [this.claim.permit?.key ?? [], this.groupPermit?.key ?? []].flat();
    this.#end(
      runAt === undefined ? { kind: "released", permits } : { kind: "throttled", runAt, permits },
    );
  }

  /** Ends the attempt of a worker that has died. */
  crash(error: EngineError): void {
    try {
      this.resetData();
    } catch (invalid) {
      // The attempt would have ended with this error, had its worker lived.
      this.#fail(invalid);
    }
    this.#end({ kind: "crashed", error: { name: error.name, message: error.message } }, error);
  }

  /** Turns an outcome that cannot be committed into a failure. */
  failInstead(error: unknown): void {
    this.outcome = { ...this.#failureOf(error), ...(this.span && { lastSpan: this.span.link }) };
    this.error = error;
  }

  resetData(): void {
    try {
      const { job, data } = this.claim;
      if (data === undefined) throw missingPart(job.id, "data");
      this.#data = parse<Data>(data);
      this.#data = checked(this.#host.check, this.#data);
    } catch (cause) {
      const message = `the job's data is invalid: ${describeError(cause).message}`;
      throw new PermanentFailure(message, { cause });
    }
  }

  #onStepStarted(step: Activity & { readonly kind: "started" }): void {
    // Each undo gets the whole time, since the job has no other limit that it could plan for.
    if (this.#isBackingOff || this.isUndoing) this.#startTimer();
    const needsSpan = this.span !== undefined && !step.isTraced && isTracing();
    const span = needsSpan
      ? this.inContext(() => startStepSpan(this.queue, this.claim.job.id, step))
      : undefined;
    this.#tracker ??= this.#newTracker();
    this.#tracker.started(step.name, step.attempt, span);
    if (this.#steps?.hasOutput) this.output ??= new OutputWriter(this.#host.store, this);
    this.output?.add(step);
  }

  #newTracker(): StepTracker {
    const { store } = this.#host;
    return new StepTracker(store, (steps) => {
      this.#longSteps ??= this.#reportsTo(store.keys.runningSteps(this.claim.job.id));
      this.#longSteps.report(JSON.stringify({ token: this.token, steps }));
    });
  }

  #reportsTo(key: string): ProgressWriter {
    return new ProgressWriter(
      this.clock,
      (newest) => this.steps.saveReport(key, newest),
      (error) => {
        // The lost lease is reported with the end of the attempt.
        if (!this.claim.membership.lease.lost.aborted) this.#host.reports.unsavedProgress(error);
      },
    );
  }

  #jsonOf(result: unknown): string | undefined {
    const json = resultJson(result, this);
    const bytesMax = this.claim.job.record.parent?.resultBytesMax;
    if (bytesMax === undefined || Buffer.byteLength(json ?? "") <= bytesMax) return json;
    const size = `the handler's result is ${Buffer.byteLength(json!)} bytes of JSON`;
    const advice = "store it elsewhere and return a reference";
    throw new PermanentFailure(
      `${size}, but its parent takes ${bytesMax} from each child; ${advice}`,
    );
  }

  /** The timeout limits each stretch of work, since a pause would end the run and start a new one. */
  #startTimer(extraMs = 0): void {
    const { timeoutMs } = this.claim.job.record;
    if (timeoutMs === undefined || this.#timeout !== undefined) return;
    this.#timer?.cancel();
    this.#timer = this.clock.setTimer(timeoutMs + extraMs, () => this.#timeOut(timeoutMs));
    this.#isBackingOff = extraMs > 0;
  }

  #timeOut(timeoutMs: number): void {
    this.#cutOff(new EngineError("WAIT_TIMEOUT", `the job did not finish in ${timeoutMs} ms`));
  }

  #watchDeadline(deadline: number): Promise<void> {
    const { store, lead } = this.#host;
    const onPassed = () => this.#cutOff(new DeadlineExceededError(deadline));
    this.#deadline = new DeadlineTimer(store, lead, deadline, onPassed);
    return this.#deadline.start();
  }

  #cutOff(error: Error): void {
    this.#timer?.cancel();
    this.#timeout = { outcome: this.#failureOf(error), error };
    // The retry, the group's next job and any undoing must not overtake the old code.
    this.stop(() => error);
  }

  #fail(error: unknown): void {
    if (this.outcome === undefined)
      this.#end(this.#timeout?.outcome ?? this.#failureOf(error), error);
  }

  #failureOf(thrown: unknown): Outcome {
    const { store } = this.#host;
    const { record } = this.claim.job;
    if (isCancellation(thrown) && !this.isUndoing) return { kind: "canceled" };
    if (isRetryLater(thrown)) {
      const runAt = store.now() + Math.ceil(thrown.delayMs);
      return { kind: "postponed", runAt, pausesQueue: thrown.pauseQueue };
    }
    const { since, ...place } = this.#tracker?.culprit(record) ?? {};
    const failure = {
      kind: "failed",
      error: { ...describeError(thrown), ...place },
      isPermanent: isPermanent(thrown) || this.#seemsLast,
      step: failedStepOf(thrown),
      failedStepSince: since,
    } as const;
    this.#lacksDelay = usesLastAttempt(failure, record);
    return this.#lacksDelay ? failure : { ...failure, delayMs: this.#delayAfter(thrown) };
  }

  /**
   * A handler that reads `attempt` without `attemptsMax` may compare it with the option `attempts`, and give up
   * at that number. So it gets none of the attempts that its steps have earned.
   */
  get #seemsLast(): boolean {
    if (this.#read?.attempt !== true || this.#read.attemptsMax || this.isUndoing) return false;
    const { record } = this.claim.job;
    return record.attempts + 1 >= givenAttempts(record);
  }

  #delayAfter(thrown: unknown): number | undefined {
    if (this.isUndoing) return this.#tracker?.blamed?.delayMs;
    return this.#host.reports.backoffMs(thrown, this.attempt);
  }

  #end(outcome: Outcome, error?: unknown): void {
    if (this.outcome !== undefined) return;
    const isLate = this.#deadline?.hasPassed && outcome.kind !== "canceled";
    if (isLate && !(this.#timeout?.error instanceof DeadlineExceededError))
      this.#cutOff(new DeadlineExceededError(this.claim.job.record.deadline!));
    this.#deadline?.stop();
    this.outcome = this.#isCanceled ? { kind: "canceled" } : (this.#timeout?.outcome ?? outcome);
    this.error = this.#timeout?.error ?? error;
    this.#timer?.cancel();
    this.#graceTimer?.cancel();
    this.#progress?.stop();
    this.#tracker?.stop();
    this.#longSteps?.stop();
    if (this.span !== undefined) this.outcome = { ...this.outcome, lastSpan: this.span.link };
    if (this.output === undefined) this.#host.onEnded(this);
    else void this.output.close().then(() => this.#host.onEnded(this));
  }
}

export function attemptOf<Data>({ id, record }: StoredJob, data: Data): JobAttempt<Data> {
  const { group, attempts, attemptsMax, deadline, schedule } = record;
  // The replay for an undoing must take the path of the attempt that has ended the job.
  const attempt = Math.min(
    attemptsMax,
    record.undo && isUndoing(record) && !record.undo.isCanceled ? attempts : attempts + 1,
  );
  const usual = { id, data, group, attempt, attemptsMax };
  if (deadline !== undefined) return { ...usual, deadline: new Date(deadline) };
  return schedule ? { ...usual, schedule: { id: schedule.id, at: new Date(schedule.at) } } : usual;
}
