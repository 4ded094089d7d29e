import type { Timer } from "../../../base/ports/clock.ts";
import { parseEntryKey } from "../../store/journal-entry.ts";
import type { Call } from "./call.ts";
import { cancelOpenCalls, precedesCancellation } from "./cancellation.ts";
import type { HandlerRun } from "./handler-run.ts";
import { awaitsOthers, type EndedWait, isBlocking, isExternal } from "./open-waits.ts";
import { skippedCall } from "./replay-check.ts";
import { asksForOriginal, guardError, lostClassError } from "./review-end.ts";

/** A message or a cancellation goes to a wait that may have lost a race only after this much rest. */
const lastResortMs = 1_000;

/**
 * Makes the next move of a run whenever its handler has finished reacting. The first that applies:
 *
 * 1. Deliver the next outcome in the journal's order.
 * 2. Let gated calls start, and append the wait that has ended first to the journal.
 * 3. Wait for a call that a replay lacks, or for the running steps.
 * 4. Deliver a graceful cancellation.
 * 5. Pause the job, or hand it back if the worker is closing.
 *
 * The handler gets one outcome at a time, and its promise callbacks run before the next. Otherwise the winner
 * of a race would depend on the number of microtasks in each branch, and on what was stored by then.
 */
export class Scheduler {
  readonly #run: HandlerRun;
  /** Ends the wait for missing calls. */
  #patience: Timer | undefined;
  /** Whether a cancellation is being delivered, which no other move may interrupt. */
  #isCanceling = false;

  constructor(run: HandlerRun) {
    this.#run = run;
  }

  /** Whether a call must not start its work before the next move. */
  mustGate(call: Call): boolean {
    const { state, order, port, gated, isCanceling } = this.#run;
    if (call.entry.within) return false;
    if (this.#run.journal.guard !== undefined) return true;
    if (state !== "running") return state === "abandoned" || isCanceling;
    // Calls start in the order in which they were made.
    return isCanceling || gated.size > 0 || order.missing.size > 0 || port.notices.isClosing;
  }

  advance(): void {
    const run = this.#run;
    const { order, waits, journal } = run;
    if (run.state === "abandoned" || this.#isCanceling) return;
    if (run.hasOffer) return void (this.#actOnIdle() || journal.isSaved || this.#flush());
    if (run.state === "running" && waits?.receivers.traceNew(run.progress))
      return run.advanceSoon();
    const next = run.state === "ended" ? order.queue[0] : order.next();
    if (next?.outcome !== undefined) return this.#deliver(next);
    if (run.state === "ended") return;
    if (order.missing.size > 0 && this.#hasLeftPath && run.undoing === undefined) {
      if (asksForOriginal(run)) return run.restart();
      const error = lostClassError(run);
      if (error !== undefined) return run.fail(error);
    }
    const lacksCalls = this.#awaitMissing();
    if (run.undoing !== undefined) return void (lacksCalls || run.undoing.onIdle());
    if (run.gated.size > 0) this.#openGates();
    waits?.update(run.busy.size === 0);
    if (waits?.isChecking === false && this.#endFirstWait()) return;
    const isIdle = !lacksCalls && !waits?.isChecking && run.busy.size === 0;
    if (isIdle && this.#actOnIdle()) return;
    if (!journal.isSaved && !(waits?.isChecking && run.busy.size === 0)) this.#flush();
  }

  /** The steps that a handler has called before its end still run. */
  stop(): void {
    const run = this.#run;
    this.#stopWaiting();
    for (const call of run.gated.keys()) if (!this.mustGate(call)) this.#open(call);
  }

  /** Whether the handler has answered the last outcome with a new call. */
  get #hasLeftPath(): boolean {
    const { open, order } = this.#run;
    const isNew = ({ isKnown, entry }: Call) => !isKnown && entry.after === order.last;
    return [...open].some((call) => isNew(call) && order.patienceFor(call) === 0);
  }

  get #canLeave(): boolean {
    const { open, task } = this.#run;
    return !task.isHolding && [...open].every(({ isEnclosed }) => !isEnclosed);
  }

  #deliver(call: Call): void {
    const run = this.#run;
    if (!run.journal.isSaved && this.#mayLoseInReplay(call)) return this.#flush();
    const isChecked = run.check !== undefined && run.state === "running" && run.busy.size === 0;
    if (isChecked && call.isFresh && call.entry.kind !== "failure" && this.#canLeave)
      return run.restart();
    if (!call.entry.isInserted) this.#stopWaiting();
    run.deliver(call);
  }

  /** Whether the call has reached its deadline beside a wait that another process may end earlier. */
  #mayLoseInReplay({ isFresh, isKnown, entry }: Call): boolean {
    const { state, waits } = this.#run;
    if (state !== "running" || !isFresh || !("until" in entry) || entry.at !== entry.until)
      return false;
    // A replay would move a deadline that is not stored, even behind waits that have ended since.
    const mayWin = isKnown ? isExternal : awaitsOthers;
    return waits?.all.some((wait) => isBlocking(wait) && mayWin(wait)) === true;
  }

  #stopWaiting(): void {
    this.#patience?.cancel();
    this.#patience = undefined;
  }

  /** Returns whether any call is held up by one that the handler has not made yet. */
  #awaitMissing(): boolean {
    const run = this.#run;
    const { order, journal } = run;
    let patienceMs = 0;
    if (order.missing.size > 0) {
      for (const call of run.open) {
        if (run.busy.has(call)) continue;
        const ownMs = order.patienceFor(call);
        patienceMs = Math.max(patienceMs, ownMs);
        if (ownMs > 0 || call.isKnown || call.outcome || call.entry.isInserted) continue;
        call.update({ isInserted: true });
        if (run.waits?.has(call)) journal.set(call.key, call.entry);
      }
    }
    // The missing calls may follow a step that a deploy has added.
    if (patienceMs === 0 || this.#isInserting) this.#stopWaiting();
    else this.#patience ??= run.port.clock.setTimer(patienceMs, () => this.#giveUpMissing());
    return patienceMs > 0;
  }

  get #isInserting(): boolean {
    const { busy, gated, isCanceling, port, journal } = this.#run;
    const starting = isCanceling || port.notices.isClosing || journal.guard ? [] : gated.keys();
    return [...busy, ...starting].some(({ entry }) => entry.isInserted);
  }

  #giveUpMissing(): void {
    const run = this.#run;
    const [key] = run.order.missing.keys();
    this.#patience = undefined;
    if (key === undefined) return run.advanceSoon();
    if (run.check !== undefined) return run.fail(skippedCall(key));
    if (run.gated.size > 0 && asksForOriginal(run)) return run.restart();
    run.port.warn(
      `it continues without step ${JSON.stringify(parseEntryKey(key).name)}, which an earlier run reached; ` +
        "unless a deploy has changed the handler, move its reads and other slow work into steps",
    );
    run.order.missing.clear();
    run.advanceSoon();
  }

  #openGates(): void {
    const run = this.#run;
    if (run.isCanceling || (run.port.notices.isClosing && this.#canLeave)) return;
    if (run.journal.guard !== undefined) return;
    for (const call of run.gated.keys()) if (run.order.patienceFor(call) === 0) this.#open(call);
  }

  #open(call: Call): void {
    const { gated, busy } = this.#run;
    gated.get(call)!();
    gated.delete(call);
    busy.add(call);
  }

  /** Returns whether it has made a move. */
  #endFirstWait(): boolean {
    const run = this.#run;
    const { order, waits } = run;
    const first = waits!.first((call) => order.patienceFor(call) === 0);
    if (first === undefined || (run.isCanceling && !precedesCancellation(run, first))) return false;
    if (first.end.message !== undefined) {
      // An outcome ahead of the message may decide the race that its `receive` is in.
      if (order.queue.some((call) => order.patienceFor(call) === 0)) return false;
      if (waits!.receivers.retrace(first.wait.call, run.progress)) {
        run.advanceSoon();
        return true;
      }
    }
    this.#endWait(first);
    return true;
  }

  #endWait({ wait, end }: EndedWait): void {
    this.#run.waits!.delete(wait.call, end);
    wait.onEnd(end);
    this.#run.advanceSoon();
  }

  /** Returns whether the journal's unsaved entries are taken care of. */
  #actOnIdle(): boolean {
    const run = this.#run;
    const { pauser, gated } = run;
    const blocking = run.waits?.all.filter(isBlocking) ?? [];
    if (gated.size === 0 && blocking.length === 0 && !run.hasOffer) return false;
    if (run.isCanceling && !run.hasOffer) {
      const isNew =
        gated.size > 0 || blocking.some(({ call }) => call.entry.after === run.order.last);
      if (pauser.hasRested(isNew ? 0 : lastResortMs)) this.#cancelOpenCalls();
      return false;
    }
    const { guard } = run.journal;
    if (guard !== undefined && gated.size > 0 && !run.port.notices.isClosing) {
      // Another branch may still be on its way to the step.
      const lagMs = run.journal.step(`step/${guard}`)!.lagMs ?? 0;
      if (pauser.hasRested(lastResortMs + 2 * lagMs)) run.fail(guardError(guard));
      return false;
    }
    const receiver = run.waits?.lastResort();
    // A newer wait shows that the handler is not just busy with other work.
    const hasMovedOn =
      receiver && blocking.some(({ call }) => call.entry.after! > receiver.wait.call.entry.after!);
    const restMs = Math.max(pauser.restMs, receiver && !hasMovedOn ? lastResortMs : 0);
    const handsBack =
      run.isCanceling || (run.port.notices.isClosing && (gated.size > 0 || restMs > 0));
    if (restMs > 0 && !handsBack && !pauser.hasRested(restMs)) return false;
    if (receiver !== undefined && !handsBack && (this.#canLeave || !hasMovedOn))
      this.#offer(receiver);
    else if (this.#canLeave) return this.#pauseSoon(handsBack);
    // Nothing reports the release of a lock.
    else if (pauser.hasRested(lastResortMs)) {
      pauser.onActivity();
      run.advanceSoon();
    }
    return false;
  }

  /** Finds out whether a `receive` has lost its race: if so, the message makes no difference. */
  #offer(receiver: EndedWait): void {
    const run = this.#run;
    const { wait, end } = receiver;
    if (!this.#canLeave) return this.#endWait(receiver);
    const isFirst = !run.hasOffer;
    // A promise that the handler races again looks like a loser too, but then the newer wait is in that race.
    const hasLost = run.waits!.all.some(
      ({ call }) => call.entry.after! > wait.call.entry.after! && call.promise.resumesFunction,
    );
    run.waits!.receivers.delete(wait.call);
    run.offer(wait.call, structuredClone(run.journal.loaded.messages[end.message!]!.result), () => {
      this.#endWait(receiver);
      if (hasLost) run.port.warn(takenByLoser(wait.call));
      // Otherwise another call has got the same message, which only a new run can forget.
      if (isFirst) run.deliver(wait.call);
      else run.restart();
    });
  }

  /**
   * Pauses once the handler has rested. Returns false if the journal must be flushed, either first or
   * because the job keeps its slot.
   */
  #pauseSoon(handsBack: boolean): boolean {
    const run = this.#run;
    const isClosing = handsBack || run.port.notices.isClosing;
    // A handler without waits expects to stay alive, and may hold a permit of its own pool around a step.
    // But no wait ends during an offer, which only a pause can take back.
    if (!isClosing && !run.hasOffer && run.waits!.all.some(({ keepsSlot }) => keepsSlot)) {
      run.port.observe({ kind: "backingOff" });
      return false;
    }
    if (!run.pauser.hasRested(0)) return true;
    const entries = run.journal.takeForPause();
    if (entries === undefined) return false;
    const waits = handsBack ? [] : run.waits!.all;
    run.leave("abandoned");
    run.pauser.pause(waits, entries, run.journal.loaded);
    return true;
  }

  #cancelOpenCalls(): void {
    const run = this.#run;
    this.#isCanceling = true;
    const resume = (): void => {
      this.#isCanceling = false;
      run.advanceSoon();
    };
    cancelOpenCalls(run).then(resume, (error: unknown) => run.fail(error));
  }

  #flush(): void {
    const run = this.#run;
    run.journal.flush().then(
      () => run.advanceSoon(),
      (error: unknown) => run.fail(error),
    );
  }
}

function takenByLoser({ givenName }: Call): string {
  const what = `receive ${JSON.stringify(givenName)} has taken a message, although its function seems to have lost a race`;
  return `${what}; pass receive itself to Promise.race`;
}
