import type { Timer } from "../../../base/ports/clock.ts";
import { atDate } from "../../../coordination/internal/date-alarm.ts";
import type { Task } from "../../../coordination/internal/task.ts";
import { dateMsOf } from "../../../coordination/recipe-ports.ts";
import { NEVER } from "../../store/job-record.ts";
import type { OpenWait } from "../../store/outcome.ts";
import type { LoadedStep } from "../../store/read-journal.ts";
import type { AttemptPort } from "./attempt-port.ts";
import type { Call } from "./call.ts";
import type { Journal } from "./journal.ts";
import { Receivers } from "./receivers.ts";

/** When something has happened. A deadline has no revision. */
export interface Moment {
  readonly at: number;
  readonly revision?: number | undefined;
  /** The index of a message. */
  readonly message?: number;
}

export interface Wait extends Pick<OpenWait, "kind" | "until" | "why"> {
  readonly call: Call;
  /** Set for a backoff that is too short to pause for. */
  readonly keepsSlot?: boolean;
  /** Set once the wait has ended, although the handler does not know yet. */
  end?: Moment | undefined;
  /** Called when it is this wait's turn. It must record the call's outcome, or resume its work. */
  readonly onEnd: (end: Moment) => void;
}

export type EndedWait = { readonly wait: Wait; readonly end: Moment };

interface WaitsHost {
  readonly port: AttemptPort;
  readonly task: Task;
  readonly journal: Journal;
  advanceSoon(): void;
  fail(error: unknown): void;
}

/** While a job keeps its slot, its waits are checked at intervals that double. */
const pollMs = { first: 50, max: 1_000, maxForLosers: 10_000 };

/** The waits of a run that have no outcome in the journal. It finds out which of them has ended first. */
export class OpenWaits {
  readonly receivers: Receivers;
  /** Whether a read is in flight. No wait gets its turn meanwhile, since another may have ended first. */
  isChecking = false;
  readonly #host: WaitsHost;
  readonly #waits = new Map<Call, Wait>();
  readonly #received = new Set<number | undefined>();
  #nextMessage = 0;
  /** Nothing that had happened by this date is missing from the journal. */
  #checkedAt: number;
  #mustCheck = false;
  #wasBusy = false;
  #pollMs = pollMs.first;
  #poll: Timer | undefined;
  #alarm: { readonly at: number; readonly timer: Timer } | undefined;

  constructor(host: WaitsHost, loadedAt: number) {
    const { entries, messages } = host.journal.loaded;
    this.#host = host;
    this.#checkedAt = loadedAt;
    this.receivers = new Receivers(host.task);
    for (const entry of entries.values())
      if (entry.kind === "message") this.#received.add(entry.message);
    this.#addMessages(messages.splice(0), loadedAt);
  }

  get all(): Wait[] {
    return [...this.#waits.values()];
  }

  has(call: Call): boolean {
    return this.#waits.has(call);
  }

  /** `isStale` says that something may have come for the wait since the journal was loaded. */
  add(wait: Wait, isStale: boolean): void {
    this.#waits.set(wait.call, wait);
    if (wait.kind === "message") this.receivers.add(wait.call);
    this.#mustCheck ||= isStale && isExternal(wait);
    this.#pollMs = pollMs.first;
  }

  delete(call: Call, end?: Moment): void {
    this.#waits.delete(call);
    this.receivers.delete(call);
    this.#received.add(end?.message);
  }

  /** Ends the waits whose deadline has passed. It first reads the store if another could be earlier. */
  update(isIdle: boolean): void {
    if (this.isChecking) return;
    // A pause would notice the news too, but at the cost of a replay.
    this.#mustCheck ||= isIdle && this.#wasBusy;
    this.#wasBusy = !isIdle;
    const now = dateMsOf(this.#host.port.clock);
    const { wokenAt } = this.#host.port.terms;
    const open = this.all.filter(({ end }) => end === undefined);
    const external = open.filter(isExternal);
    const due = open.filter(
      ({ until, call }) => until <= now || (call.isKnown && until === wokenAt),
    );
    // A signal may still arrive, so the store must decide that its wait has timed out.
    const isUnsure = ({ kind, until }: Wait) => kind === "signal" || until >= this.#checkedAt;
    if (external.length > 0 && (this.#mustCheck || due.some(isUnsure))) {
      this.#check(external, due, now).catch((error: unknown) => this.#host.fail(error));
      return;
    }
    for (const wait of due) wait.end = { at: wait.until };
    this.#setTimers(open.filter(({ end }) => end === undefined));
  }

  /** Returns the eligible wait that has ended first. */
  first(isEligible: (call: Call) => boolean): EndedWait | undefined {
    const received = this.#offerMessage((fits) => this.receivers.first(fits), isEligible);
    const ended = received === undefined ? [] : [received];
    for (const wait of this.#waits.values())
      if (wait.end !== undefined && isEligible(wait.call)) ended.push({ wait, end: wait.end });
    if (this.#host.journal.isOrderedByTime) return least(ended, compareByTime);
    // The senders' clocks matter only in a race with a deadline.
    const events = ended.filter(({ end }) => end.revision !== undefined);
    const deadlines = ended.filter(({ end }) => end.revision === undefined);
    const event = least(events, (a, b) => a.end.revision! - b.end.revision!);
    return least(event ? [event, ...deadlines] : deadlines, (a, b) => a.end.at - b.end.at);
  }

  /** Offers the next message to a `receive` that the handler may no longer need. */
  lastResort(): EndedWait | undefined {
    if (this.receivers.size === 0) return undefined;
    return this.#offerMessage((fits) => this.receivers.lastResort(fits), Boolean);
  }

  close(): void {
    this.#waits.clear();
    this.#poll?.cancel();
    this.#alarm?.timer.cancel();
  }

  #offerMessage(
    choose: (fits: (call: Call) => boolean) => Call | undefined,
    isEligible: (call: Call) => boolean,
  ): EndedWait | undefined {
    while (this.#received.has(this.#nextMessage)) this.#nextMessage += 1;
    const message = this.#host.journal.loaded.messages[this.#nextMessage];
    if (message === undefined) return undefined;
    const end = { at: message.at!, revision: message.revision, message: this.#nextMessage };
    const call = choose((one) => end.at <= this.#waits.get(one)!.until && isEligible(one));
    return call && { wait: this.#waits.get(call)!, end };
  }

  /** A sender whose clock is ahead must not make its messages late for every deadline. */
  #addMessages(messages: readonly LoadedStep[], readAt: number): void {
    for (const message of messages)
      this.#host.journal.loaded.messages.push({
        ...message,
        at: Math.min(message.at!, Math.floor(readAt)),
      });
  }

  async #check(external: readonly Wait[], due: readonly Wait[], now: number): Promise<void> {
    const { loaded } = this.#host.journal;
    const ofKind = (kind: Wait["kind"]) => external.filter((wait) => wait.kind === kind);
    const signals = ofKind("signal");
    this.isChecking = true;
    this.#mustCheck = false;
    const news = await this.#host.port.steps.check({
      signals: signals.map(({ call }) => call.name),
      timeouts: due.filter(({ kind }) => kind === "signal").map(describeWait),
      children: ofKind("children").map(({ call }) => call.name),
      messagesFrom: this.receivers.size > 0 ? loaded.messages.length : undefined,
    });
    this.#addMessages(news.messages, now);
    for (const wait of due) wait.end = { at: wait.until };
    for (const wait of external) {
      const { key, name } = wait.call;
      const [signal, children] = [news.signals.get(name), news.children.get(name)];
      if (signal !== undefined) {
        loaded.steps.set(key, signal);
        wait.end = momentOf(signal);
      } else if (children !== undefined) {
        loaded.children.set(name, children);
        wait.end = lastOf(children.ended.values());
      }
    }
    this.#checkedAt = now;
    this.isChecking = false;
    this.#host.advanceSoon();
  }

  #setTimers(open: readonly Wait[]): void {
    const host = this.#host;
    const { clock } = host.port;
    const at = Math.min(NEVER, ...open.map(({ until }) => until));
    if (at !== this.#alarm?.at) {
      const ring = () => {
        this.#alarm = undefined;
        host.advanceSoon();
      };
      this.#alarm?.timer.cancel();
      this.#alarm = at === NEVER ? undefined : { at, timer: atDate(clock, at, ring) };
    }
    const external = open.filter(isExternal);
    if (this.#pollMs === pollMs.first) this.#poll?.cancel();
    else if (this.#poll !== undefined) return;
    this.#poll = undefined;
    if (external.length === 0) return;
    this.#poll = atDate(clock, dateMsOf(clock) + this.#pollMs, () => {
      this.#poll = undefined;
      this.#mustCheck = true;
      host.advanceSoon();
    });
    const areLosers = external.every(({ call }) => call.promise.hasLost);
    this.#pollMs = Math.min(2 * this.#pollMs, areLosers ? pollMs.maxForLosers : pollMs.max);
  }
}

export function describeWait({ kind, call, until, why }: Wait): OpenWait {
  return { kind, name: call.name, since: call.entry.since, until, why };
}

/** Whether the handler seems unable to continue without the wait. */
export function isBlocking({ call: { promise } }: Wait): boolean {
  return promise.isAwaited && !promise.hasLost;
}

/** Returns the end of a stored sleep or wait for a signal, if it has ended. */
export function momentOf(stored: LoadedStep | undefined): Moment | undefined {
  if (stored?.at === undefined) return undefined;
  return { at: stored.at, revision: stored.until === undefined ? stored.revision : undefined };
}

export function lastOf(events: Iterable<{ at: number; revision: number }>): Moment {
  const last = { at: 0, revision: 0 };
  for (const { at, revision } of events) {
    last.at = Math.max(last.at, at);
    last.revision = Math.max(last.revision, revision);
  }
  return last;
}

/** Whether another process can still end the wait. */
export function isExternal(wait: Wait): boolean {
  return wait.end === undefined && awaitsOthers(wait);
}

/** Whether the wait is for something that another process stores. */
export function awaitsOthers({ kind, until }: Wait): boolean {
  return kind === "signal" || kind === "message" || (kind === "children" && until === NEVER);
}

/** The order of 0.4.0, which must hold for the races that it has decided. */
function compareByTime(a: EndedWait, b: EndedWait): number {
  const revisionOf = ({ wait, end }: EndedWait) => (wait.call.kind === "step" && end.revision) || 0;
  const byName = a.wait.call.name < b.wait.call.name ? -1 : 1;
  return a.end.at - b.end.at || revisionOf(a) - revisionOf(b) || byName;
}

/** Returns the first of the smallest items. */
function least<Item>(items: readonly Item[], compare: (a: Item, b: Item) => number) {
  return items.length === 0 ? undefined : items.reduce((a, b) => (compare(b, a) < 0 ? b : a));
}
