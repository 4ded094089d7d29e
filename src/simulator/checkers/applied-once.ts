import type { Checker } from "./witness.ts";

/** At most once: a client's attempt is applied at no more than one log index. */
export class AppliedOnce implements Checker {
  readonly rule = "C2";
  readonly #indexes = new Map<string, number>();

  applied(_mirror: unknown, { index, attempt }: { index: number; attempt: string | undefined }) {
    if (attempt === undefined) return undefined;
    const other = this.#indexes.get(attempt);
    this.#indexes.set(attempt, index);
    if (other === undefined || other === index) return undefined;
    return `attempt ${attempt} was applied twice, at ${index} and ${other}`;
  }

  /** Returns the index at which an attempt was applied, if it was. */
  indexOf(attempt: string): number | undefined {
    return this.#indexes.get(attempt);
  }
}
