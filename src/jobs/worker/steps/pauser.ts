import type { Timer } from "../../../base/ports/clock.ts";
import type { EntryWrite } from "../../store/journal-entry.ts";
import type { LoadedJournal } from "../../store/read-journal.ts";
import type { AttemptPort } from "./attempt-port.ts";
import { Awaited } from "./awaited.ts";
import type { Call } from "./call.ts";
import { describeWait, isBlocking, type Wait } from "./open-waits.ts";

/**
 * If a worker ends this soon after a pause, another replays the job. A handler that has awaited one
 * call at a time is hardly ever busy with other work.
 */
const unconfirmedMs = { sequential: 2_000, concurrent: 300_000, rechecked: 30_000 };
/** The least and the most time that a run waits where an earlier run has paused too early. */
const restMs = { min: 1_000, max: 86_400_000 };

/** With fewer calls of `child`, a replay for each costs little, and keeps `waitingFor` exact. */
const joinedMin = 5;

/** Pauses a run whose handler has come to rest, and undoes that if it has not (rule: early-pause). */
export class Pauser {
  /** The number of calls that the handler has made. */
  calls = 0;
  readonly #port: AttemptPort;
  readonly #hasOtherWork: boolean;
  readonly #onRested: () => void;
  /** For how long the handler has made no call and got no outcome. 0 stands for one event-loop iteration. */
  #restedMs = -1;
  #timer: Timer | undefined;
  /** Set from the pause until the handler continues. `unneeded` are the waits that it did not await. */
  #paused: { readonly atMs: number; readonly unneeded: readonly Wait[] } | undefined;

  constructor(port: AttemptPort, hasOtherWork: boolean, onRested: () => void) {
    this.#port = port;
    this.#hasOtherWork = hasOtherWork;
    this.#onRested = onRested;
  }

  /** How long the handler must have rested before the job pauses here. */
  get restMs(): number {
    const { earlyPause, timeoutMs = Number.POSITIVE_INFINITY } = this.#port.terms;
    const isKnown = earlyPause !== undefined && this.calls <= earlyPause.calls;
    const ms = isKnown ? earlyPause.lingerMs : this.#hasOtherWork ? restMs.min : 0;
    return Math.min(ms, 0.9 * timeoutMs);
  }

  onActivity(): void {
    this.#restedMs = -1;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Returns whether the handler has rested this long. If not, `onRested` is called when it may have. */
  hasRested(forMs: number): boolean {
    if (this.#restedMs >= forMs) return true;
    if (this.#timer !== undefined) return false;
    const { clock } = this.#port;
    const onTime = (): void => {
      if (this.#timer !== timer) return;
      this.#timer = undefined;
      this.#restedMs = forMs;
      this.#onRested();
    };
    const timer = forMs > 0 ? clock.setTimer(forMs, onTime) : { cancel: () => undefined };
    if (forMs === 0) clock.defer(onTime);
    this.#timer = timer;
    return false;
  }

  /** Ends the attempt. Without waits, that hands the job back. */
  pause(waits: readonly Wait[], entries: readonly EntryWrite[], journal: LoadedJournal): void {
    const port = this.#port;
    const { earlyPause, isRechecked } = port.terms;
    const isSequential = waits.every(
      ({ call }) => !call.entry.isConcurrent && call.promise.resumesFunction,
    );
    const shape = isSequential ? "sequential" : isRechecked ? "rechecked" : "concurrent";
    if (waits.length > 0)
      this.#paused = {
        atMs: port.clock.nowMs(),
        unneeded: waits.filter((one) => !isBlocking(one)),
      };
    // A call that is held back has work left to do, whether or not the handler needs its outcome.
    const needed = waits.filter(({ call, why }) => why || call.promise.isAwaited);
    const children = needed.filter(({ kind }) => kind === "children");
    const isJoined =
      children.length >= joinedMin && Awaited.areJoined(children.map(({ call }) => call.promise));
    port.park({
      waits: needed
        .map(describeWait)
        .map((wait) => (isJoined && wait.kind === "children" ? { ...wait, isJoined } : wait)),
      entries,
      messages: journal.messages.length,
      knowsCancellation: journal.cancellation !== undefined,
      unconfirmedMs: unconfirmedMs[shape],
      // The abort itself may be what makes the handler continue.
      keepsSignal: waits.length > 0 && earlyPause?.calls === this.calls && earlyPause.isRepeated,
    });
  }

  /** Called when the handler awaits a call after the run has been abandoned. */
  onLateAwait(call: Call): void {
    if (this.#paused?.unneeded.some((wait) => wait.call === call)) this.onContinued();
  }

  /** Called when the handler makes a call, or ends, after the run has been abandoned. */
  onContinued(): void {
    if (this.#paused === undefined) return;
    const port = this.#port;
    const tookMs = this.restMs + port.clock.nowMs() - this.#paused.atMs;
    this.#paused = undefined;
    port.warn(
      "its handler continued after the job had paused, so it starts again; while a wait is open, do all other work in steps",
    );
    port.resume({
      calls: this.calls,
      lingerMs: Math.ceil(Math.min(restMs.max, Math.max(restMs.min, 2 * tookMs))),
      isRepeated: port.terms.earlyPause?.calls === this.calls,
    });
  }
}
