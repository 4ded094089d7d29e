import { isEngineError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import { isFull } from "../../client/api/retry.ts";
import type { ExchangeCondition, ExchangeStep } from "../../wire/codec/exchange.ts";

type Variable = "key" | "value" | "time" | "argument" | "position" | `.${string}`;

/** Returns the part of a step's template that the store replaces with a value, in the given format. */
export const variable = {
  asText: (name: Variable) => `\0t${name}\0`,
  escaped: (name: Variable) => `\0u${name}\0`,
  asJson: (name: Variable) => `\0j${name}\0`,
};

export function step(
  action: ExchangeStep["action"],
  key: string,
  more?: Partial<ExchangeStep>,
): ExchangeStep {
  return { action, key, value: "", field: "", ttlMs: 0, isOptional: false, ...more };
}

/** Requires a key to have this mod revision, which is 0 if it is missing. */
export function unchanged(key: string, revision: number): ExchangeCondition {
  return { key, rangeEnd: "", number: revision };
}

/** Requires a prefix, which ends with a slash, to have at most `count` keys. */
export function atMost(prefix: string, count: number): ExchangeCondition {
  return { key: prefix, rangeEnd: `${prefix.slice(0, -1)}0`, number: count };
}

/** How long a worker uses transactions before it tries an exchange again. */
const retryAfterMs = { unsupported: 10_000, full: 1_000 };

/**
 * Knows whether a worker's exchanges are likely to be accepted. They are refused by a full store, for a
 * user who may not write all keys of the queue, and by a leader of 0.6.0 that has not heard from a member.
 */
export class ExchangeSupport {
  readonly #clock: Clock;
  #notBeforeMs: number | undefined;

  constructor(client: EngineClient) {
    this.#clock = AbstractKvClient.clockOf(client);
    if (!(client instanceof AbstractKvClient)) this.#notBeforeMs = Number.POSITIVE_INFINITY;
  }

  get isAvailable(): boolean {
    if (this.#notBeforeMs !== undefined && this.#clock.nowMs() >= this.#notBeforeMs)
      this.#notBeforeMs = undefined;
    return this.#notBeforeMs === undefined;
  }

  /** Notes the error of an exchange. Returns whether it had no effect, and a transaction may do better. */
  refused(error: unknown): boolean {
    if (!isEngineError(error) || error.outcome !== "rejected") return false;
    const { code } = error;
    if (code === "INVALID_REQUEST") return true;
    const isUnsupported = code === "VERSION_MISMATCH" || code === "PERMISSION_DENIED";
    if (!isUnsupported && !isFull(error)) return false;
    this.#notBeforeMs = this.#clock.nowMs() + retryAfterMs[isUnsupported ? "unsupported" : "full"];
    return true;
  }
}
