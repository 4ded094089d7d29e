import type { Clock, Timer } from "../../../base/ports/clock.ts";
import type { RevisionEvents } from "../../../store/kv/history/revision-events.ts";
import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import type { WriteOutcome } from "../../../store/kv/write-outcome.ts";
import {
  asDetail,
  type ExchangeCommand,
  type ExchangeStop,
  type ExchangeTake,
  emptyExchange,
} from "../../../wire/codec/exchange.ts";
import { isUnreadableState } from "../driver/unreadable-state.ts";
import type { WriteRequestOptions } from "./local-node.ts";

export interface WaitingExchangesSetup {
  readonly store: KvStateMachine;
  readonly clock: Clock;
  /** Whether this node is a leader that accepts writes. */
  readonly leads: () => boolean;
  /** Proposes an exchange behind all writes so far. */
  readonly propose: (
    exchange: ExchangeCommand,
    options: WriteRequestOptions,
  ) => Promise<WriteOutcome>;
}

interface Waiter {
  readonly exchange: ExchangeCommand;
  readonly take: ExchangeTake;
  readonly caller: WriteRequestOptions["caller"];
  readonly signal: WriteRequestOptions["signal"];
  readonly sinceMs: number;
  readonly timer: Timer;
  readonly onAbort: () => void;
  readonly resolve: (outcome: WriteOutcome | Promise<WriteOutcome>) => void;
}

/** The exchanges with one prefix. */
interface Line {
  readonly prefix: string;
  readonly waiters: Set<Waiter>;
  /** How many entries the exchanges that have been proposed, but not applied, may take. */
  taking: number;
}

/** Further exchanges expire at once. Their workers then rely on their watches. */
const waitersMax = 10_000;
const waitMsMax = 600_000;

/**
 * Holds the exchanges of idle workers at the leader, and proposes each once there is something to take
 * (rule: waiting-exchange). Nothing here is replicated. An exchange that is not proposed gets an empty
 * result, never an error, and its worker sends it again.
 */
export class WaitingExchanges {
  /** The number of exchanges that are waiting. */
  size = 0;
  /** How many exchanges could not wait, because too many did. */
  turnedAway = 0;
  readonly #setup: WaitingExchangesSetup;
  readonly #lines = new Map<string, Line>();
  readonly #changed = new Set<Line>();
  #isProposing = false;

  constructor(setup: WaitingExchangesSetup) {
    this.#setup = setup;
  }

  /** The exchange must be valid, and its caller allowed to send it. */
  add(exchange: ExchangeCommand, options: WriteRequestOptions = {}): Promise<WriteOutcome> {
    const { clock } = this.#setup;
    const { caller, signal } = options;
    const { prefix } = exchange;
    const line = this.#lines.get(prefix) ?? { prefix, waiters: new Set(), taking: 0 };
    this.#lines.set(prefix, line);
    const waitMs = Math.min(exchange.waitMs, options.waitMsMax ?? waitMsMax, waitMsMax);
    return new Promise((resolve) => {
      const waiter: Waiter = {
        exchange,
        take: exchange.take!,
        caller,
        signal,
        sinceMs: clock.nowMs(),
        timer: clock.setTimer(waitMs, () => this.#expire(line, waiter)),
        onAbort: () => this.#dismiss(line, waiter, "more"),
        resolve,
      };
      line.waiters.add(waiter);
      this.size += 1;
      signal?.addEventListener("abort", waiter.onAbort);
      // Jobs may have been added since the worker last found none.
      this.#serve(line, 0);
      if (this.size <= waitersMax || !line.waiters.has(waiter)) return;
      this.turnedAway += 1;
      this.#expire(line, waiter);
    });
  }

  /** Proposes exchanges right behind a write that adds entries, so that they share its sync. */
  follow(command: Uint8Array): void {
    if (this.#isProposing) return;
    const coming = new Map<Line, number>();
    for (const key of this.#setup.store.keysCreatedBy(command)) {
      const line = this.#lineOf(key);
      const [first] = line?.waiters ?? [];
      if (line !== undefined && first !== undefined && isEntry(key, line.prefix, first.take))
        coming.set(line, (coming.get(line) ?? 0) + 1);
    }
    for (const [line, count] of coming) this.#serve(line, count);
  }

  /** Called while a command is applied. Covers all that `follow` cannot foresee. */
  applied(events: RevisionEvents): void {
    let line: Line | undefined;
    for (let at = 0; at < events.length; at++) {
      const key = events.key(at);
      if (line !== undefined && key.startsWith(line.prefix)) continue;
      line = this.#lineOf(key);
      if (line !== undefined) this.#serveSoon(line);
    }
  }

  /** Sends all workers away, to ask again. */
  dismissAll(): void {
    for (const line of this.#lines.values())
      for (const waiter of line.waiters) this.#dismiss(line, waiter, "more");
  }

  #lineOf(key: string): Line | undefined {
    for (let end = key.indexOf("/") + 1; end > 0; end = key.indexOf("/", end) + 1) {
      const line = this.#lines.get(key.slice(0, end));
      if (line !== undefined) return line;
    }
    return undefined;
  }

  #serveSoon(line: Line): void {
    const { clock } = this.#setup;
    if (this.#changed.size === 0) {
      if (clock.soon === undefined) clock.defer(this.#serveChanged);
      else clock.soon(this.#serveChanged);
    }
    this.#changed.add(line);
  }

  readonly #serveChanged = (): void => {
    const lines = [...this.#changed];
    this.#changed.clear();
    for (const line of lines) this.#serve(line, 0);
  };

  /** Proposes as many exchanges as can take something, and shares the entries out. */
  #serve(line: Line, coming: number): void {
    if (!this.#setup.leads()) return this.dismissAll();
    // Exchanges that were proposed before the new entries cannot take them.
    let spokenFor = coming > 0 ? 0 : line.taking;
    for (const waiter of line.waiters) {
      const { exchange, take } = waiter;
      const takeable = this.#takeable(exchange, coming);
      if (takeable === "unreadable") return this.dismissAll();
      const left = Math.min(takeable ?? 0, coming || Number.POSITIVE_INFINITY) - spokenFor;
      // Only the log can tell a worker for certain that its condition fails.
      if (takeable === undefined) this.#propose(line, waiter, 1);
      else if (left > 0) {
        const count = Math.min(take.count, Math.ceil(left / line.waiters.size));
        spokenFor += count;
        this.#propose(line, waiter, count);
      } else if (take.scarceField === "" || take.scarceMax > 0) return;
    }
  }

  #propose(line: Line, waiter: Waiter, count: number): void {
    const { clock, propose } = this.#setup;
    const { exchange, take, caller, sinceMs } = waiter;
    line.taking += count;
    this.#remove(line, waiter);
    const timeMs = take.timeMs + Math.floor(clock.nowMs() - sinceMs);
    this.#isProposing = true;
    const outcome = propose(
      { ...exchange, waitMs: 0, take: { ...take, count, timeMs } },
      { caller },
    );
    this.#isProposing = false;
    const ended = (): void => {
      line.taking -= count;
      if (line.waiters.size > 0) this.#serveSoon(line);
      else this.#forgetIfIdle(line);
    };
    waiter.resolve(outcome);
    outcome.then(ended, ended);
  }

  /** The worker takes `expired` to mean that it had nothing to take at this revision. */
  #expire(line: Line, waiter: Waiter): void {
    const takeable = this.#takeable(waiter.exchange, 0);
    if (takeable === "unreadable") this.#dismiss(line, waiter, "more");
    else if (takeable === 0) this.#dismiss(line, waiter, "expired");
    else this.#propose(line, waiter, waiter.take.count);
  }

  /** Never throws for a failed page. In `follow`, that would fail a write that has been proposed. */
  #takeable(exchange: ExchangeCommand, coming: number): number | undefined | "unreadable" {
    try {
      return this.#setup.store.takeable(exchange, coming);
    } catch (error) {
      if (!isUnreadableState(error)) throw error;
      return "unreadable";
    }
  }

  #dismiss(line: Line, waiter: Waiter, stop: ExchangeStop): void {
    this.#remove(line, waiter);
    const { revision } = this.#setup.store;
    const detail = asDetail(emptyExchange(stop));
    waiter.resolve({ succeeded: true, revision, existed: false, detail });
  }

  #remove(line: Line, waiter: Waiter): void {
    waiter.timer.cancel();
    waiter.signal?.removeEventListener("abort", waiter.onAbort);
    line.waiters.delete(waiter);
    this.size -= 1;
    this.#forgetIfIdle(line);
  }

  #forgetIfIdle(line: Line): void {
    if (line.waiters.size === 0 && line.taking === 0) this.#lines.delete(line.prefix);
  }
}

function isEntry(key: string, prefix: string, { index, secondIndex }: ExchangeTake): boolean {
  if (key.startsWith(index, prefix.length)) return true;
  return secondIndex !== "" && key.startsWith(secondIndex, prefix.length);
}
