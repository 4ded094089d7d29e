import { isEngineError } from "../../base/errors.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { scopeOf } from "../recipe-ports.ts";

/** A worker or schedule of this process that cannot do its work. */
export interface Outage {
  readonly area: "jobs" | "bullmq" | "schedule";
  /** The name of the queue or schedule. */
  readonly name: string;
  /** Whether it has stopped for good. Otherwise it keeps trying. */
  readonly isStopped: boolean;
  readonly error: unknown;
}

/** An engine keeps the outages of this many parts, and then forgets the oldest. */
const partsMax = 1_000;

/**
 * Reports the outages of one worker or schedule to `checkHealth` (rule: recover-or-report). They stay in
 * the process, because a part that has failed can often not write to the store.
 */
export class PartHealth {
  readonly #client: CoordinationClient;
  readonly #part: Pick<Outage, "area" | "name">;
  #isOver = false;

  /** The new part replaces those with its name that have stopped. */
  constructor(client: CoordinationClient, area: Outage["area"], name: string) {
    this.#client = client;
    this.#part = { area, name };
    const parts = partsOf(client);
    for (const [part, outages] of parts) {
      const stop = outages.get("stop");
      if (stop?.area === area && stop.name === name) parts.delete(part);
    }
  }

  /** Notes that `activity` has failed and will be retried. Returns whether it has worked until now. */
  failing(activity: string, error: unknown): boolean {
    if (this.#isOver) return false;
    const outages = this.#outages();
    const isNew = !outages.has(activity);
    outages.set(activity, { ...this.#part, isStopped: false, error });
    return isNew;
  }

  recovered(activity: string): void {
    const parts = partsOf(this.#client);
    const outages = parts.get(this);
    if (outages?.delete(activity) && outages.size === 0) parts.delete(this);
  }

  /** Notes that the part has stopped by itself. That is reported until it is closed or replaced. */
  stopped(error: unknown): void {
    if (this.#isOver) return;
    this.close();
    if (isEngineError(error, "CLOSED") && scopeOf(this.#client)?.stopReason !== undefined) return;
    this.#outages().set("stop", { ...this.#part, isStopped: true, error });
  }

  /** Notes that the application no longer wants the part. */
  close(): void {
    this.#isOver = true;
    partsOf(this.#client).delete(this);
  }

  #outages(): Map<string, Outage> {
    const parts = partsOf(this.#client);
    if (!parts.has(this)) parts.set(this, new Map());
    if (parts.size > partsMax) parts.delete(parts.keys().next().value!);
    return parts.get(this)!;
  }
}

/** Returns one outage for each failed part that uses `client`, or another client of its engine. */
export function outagesOf(client: CoordinationClient): Outage[] {
  return [...partsOf(client).values()].map(([first]) => first![1]);
}

type Parts = Map<object, Map<string, Outage>>;

/** Shared by all copies of this module, which a development server may load twice. */
function partsOf(client: CoordinationClient): Parts {
  const key = Symbol.for("d-engine.outages");
  const shared = globalThis as { [key]?: WeakMap<object, Parts> };
  const owner = scopeOf(client)?.engine ?? client;
  shared[key] ??= new WeakMap();
  if (!shared[key].has(owner)) shared[key].set(owner, new Map());
  return shared[key].get(owner)!;
}
