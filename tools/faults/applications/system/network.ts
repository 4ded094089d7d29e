import type { Machine } from "./machine.ts";

/** The way from one machine to another. */
export class Link {
  /** Bytes that are sent before this time are held back until then, as TCP retransmits them. */
  cutUntilMs = 0;
  /** Until then, each connection carries only `slowBytesPerMs`. */
  slowUntilMs = 0;
  slowBytesPerMs = Number.POSITIVE_INFINITY;
  readonly delayMs: number;

  constructor(delayMs: number) {
    this.delayMs = delayMs;
  }

  /** Returns when `count` bytes have left, if their connection is free from `fromMs` on. */
  sentMs(fromMs: number, count: number): number {
    const beginMs = Math.max(fromMs, this.cutUntilMs);
    if (beginMs >= this.slowUntilMs) return beginMs;
    return Math.min(beginMs + count / this.slowBytesPerMs, this.slowUntilMs);
  }
}

/** Connects machines. Each has the address 10.0.0.N, where N counts from 1. */
export class Network {
  readonly #machines: Machine[] = [];
  readonly #links = new Map<string, Link>();
  readonly #delayMs: number;

  /** `delayMs` is one way. */
  constructor(delayMs: number) {
    this.#delayMs = delayMs;
  }

  /** Returns the machine's number. */
  add(machine: Machine): number {
    return this.#machines.push(machine);
  }

  find(address: string | undefined): Machine | undefined {
    return this.#machines.find(({ number }) => addressOf(number) === address);
  }

  link(from: number, to: number): Link {
    const name = `${from} ${to}`;
    if (!this.#links.has(name)) this.#links.set(name, new Link(this.#delayMs));
    return this.#links.get(name)!;
  }
}

export function addressOf(machine: number): string {
  return `10.0.0.${machine}`;
}
