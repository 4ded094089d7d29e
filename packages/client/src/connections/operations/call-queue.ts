import type { SessionCall } from "./session-call.js";

/** Calls that wait to be sent, in order. Those that ended meanwhile are skipped and let go. */
export class CallQueue {
  #calls: SessionCall[] = [];
  #head = 0;
  /** Calls set aside by `hold`. */
  #held: SessionCall[] = [];
  /** Ended calls that may still be held. */
  #ended = 0;

  get hasHeld(): boolean {
    return this.#held.length > 0;
  }

  push(call: SessionCall): void {
    this.#calls.push(call);
  }

  /** The first call that anybody waits for. */
  peek(): SessionCall | undefined {
    for (; this.#head < this.#calls.length; this.#head += 1) {
      const call = this.#calls[this.#head] as SessionCall;
      if (call.open) return call;
      this.#ended = Math.max(0, this.#ended - 1);
    }
    this.#calls.length = 0;
    this.#head = 0;
    return undefined;
  }

  shift(): SessionCall | undefined {
    const call = this.peek();
    if (call !== undefined) this.#head += 1;
    return call;
  }

  /** Sets the first call aside, so that later ones can pass it. */
  hold(): void {
    const call = this.shift();
    if (call !== undefined) this.#held.push(call);
  }

  /** Puts the held calls back at the front, in their order. */
  release(): void {
    if (!this.hasHeld) return;
    this.#calls = this.#held.concat(this.#calls.slice(this.#head));
    this.#head = 0;
    this.#held = [];
  }

  /** A call in here has ended. Without this, callers who give up in a loop would fill memory. */
  noteEnded(): void {
    this.#ended += 1;
    const length = this.#held.length + this.#calls.length - this.#head;
    if (this.#ended * 2 < length || this.#ended < compactAt) return;
    this.#held = this.#held.filter((call) => call.open);
    this.#calls = this.#calls.slice(this.#head).filter((call) => call.open);
    this.#head = 0;
    this.#ended = 0;
  }

  *[Symbol.iterator](): IterableIterator<SessionCall> {
    for (const call of this.#held) if (call.open) yield call;
    for (let at = this.#head; at < this.#calls.length; at += 1) {
      const call = this.#calls[at] as SessionCall;
      if (call.open) yield call;
    }
  }
}

/** Below this many ended calls a copy is not worth it. */
const compactAt = 64;
