import { EngineError } from "../../base/errors.ts";
import type { PartHealth } from "../../coordination/internal/part-health.ts";
import type { Presence, WorkerCard } from "../core/presence.ts";
import { parse } from "../store/job-record.ts";

/**
 * Tracks the queue's workers of releases before 0.6.0, which would run jobs by other rules
 * (rule: oldest-release). A new worker waits instead of failing, because the key of a killed worker
 * stays until its lease ends.
 */
export class OldWorkers {
  readonly #queue: string;
  readonly #health: PartHealth;
  readonly #report: (error: EngineError) => void;
  readonly #keys = new Set<string>();
  #hasBegun = false;

  constructor(queue: string, health: PartHealth, report: (error: EngineError) => void) {
    this.#queue = queue;
    this.#health = health;
    this.#report = report;
  }

  /** Whether this worker may take jobs. Once it has begun, it leaves no queue to an old worker. */
  mayClaim(presence: Pick<Presence, "membership">): boolean {
    // The other workers are known once this one has joined.
    this.#hasBegun ||= presence.membership !== undefined && this.#keys.size === 0;
    return this.#hasBegun;
  }

  /** Takes the value of a worker's key, or `undefined` if that worker has left. */
  onCard(key: string, card: Uint8Array | undefined): void {
    const isOld = card !== undefined && (card.length === 0 || !parse<WorkerCard>(card).undoes);
    if (!isOld) {
      if (this.#keys.delete(key) && this.#keys.size === 0) this.#health.recovered("sharing");
      return;
    }
    this.#keys.add(key);
    const error = new EngineError(
      "VERSION_MISMATCH",
      `queue ${JSON.stringify(this.#queue)} has a worker older than 0.6.0, and no newer worker ` +
        "starts beside it: stop that worker, or upgrade through 0.6.0",
    );
    if (this.#health.failing("sharing", error)) this.#report(error);
  }
}
