import type { RecordedOperation } from "../clients/recorded-operation.ts";
import type { WatchedBatch } from "../coordination/sighting.ts";

/**
 * Compares the results of writes with what watches saw. Each value is written by exactly one call,
 * so it must appear once at the acknowledged revision, or never if the write was refused.
 */
export class WrittenValues {
  readonly #isOwn: (value: string) => boolean;
  readonly #revisions = new Map<string, number>();
  readonly #operations: RecordedOperation[] = [];
  readonly #repeated = new Set<string>();

  /** `isOwn` selects the values whose operations are recorded here. */
  constructor(isOwn: (value: string) => boolean) {
    this.#isOwn = isOwn;
  }

  ended(operation: RecordedOperation): void {
    if (operation.op !== "get" && operation.value !== undefined) this.#operations.push(operation);
  }

  seen({ events }: WatchedBatch): void {
    for (const { kind, value, revision } of events) {
      if (kind === "delete" || !this.#isOwn(value)) continue;
      const before = this.#revisions.get(value) ?? revision;
      if (before !== revision) {
        this.#repeated.add(
          `${value} was written at revisions ${before} and ${revision} by a single call`,
        );
      }
      this.#revisions.set(value, before);
    }
  }

  verdict(): string[] {
    const problems = [...this.#repeated];
    for (const { value, status, rev, error } of this.#operations) {
      const revision = this.#revisions.get(value!);
      if (revision === undefined) continue;
      if (status === "fail") {
        problems.push(`${value} was refused with "${error}" but written at revision ${revision}`);
      } else if (status === "ok" && rev !== revision) {
        problems.push(`${value} was acknowledged at revision ${rev} but written at ${revision}`);
      }
    }
    return problems;
  }
}
