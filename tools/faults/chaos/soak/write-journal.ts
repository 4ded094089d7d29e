/** A put that was called. Its number, which no other has, is what its value begins with. */
export interface JournaledPut {
  readonly key: number;
  readonly number: number;
}

interface KeyHistory {
  isBusy: boolean;
  acknowledged: { readonly number: number; readonly revision: number } | undefined;
  /** Puts of unknown outcome, and whether they turned out to have happened. */
  readonly unknown: Map<number, { told: boolean }>;
}

const problemsMax = 20;

/**
 * What the callers of a load were told about their puts, beside what a watch of the same keys tells.
 * Every acknowledged put must be told once, with its revision; nothing may be told that was refused;
 * and at the end each key must hold what was acknowledged last. Holds what is under way, and one
 * entry for each key.
 */
export class WriteJournal {
  readonly problems: string[] = [];
  readonly #keys: KeyHistory[];
  /** Under way: called, and neither answered nor given up. */
  readonly #called = new Set<number>();
  /** Acknowledged with this revision, and not told yet. */
  readonly #untold = new Map<number, number>();
  /** Told with this revision, and not answered yet. */
  readonly #unanswered = new Map<number, number>();
  #numbers = 0;
  #next = 0;
  /** The watch has told everything from behind the first of these revisions up to the second. */
  #watched = { after: 0, until: 0 };

  constructor(keys: number) {
    this.#keys = Array.from({ length: keys }, () => ({
      isBusy: false,
      acknowledged: undefined,
      unknown: new Map(),
    }));
  }

  /** How many puts were acknowledged that the watch has not told yet. */
  get untold(): number {
    return this.#untold.size;
  }

  /** The next put, of a key that has none under way; `undefined` when all have. */
  call(): JournaledPut | undefined {
    for (let tried = 0; tried < this.#keys.length; tried++) {
      const key = this.#next;
      this.#next = (key + 1) % this.#keys.length;
      const history = this.#keys[key]!;
      if (history.isBusy) continue;
      history.isBusy = true;
      this.#numbers += 1;
      this.#called.add(this.#numbers);
      return { key, number: this.#numbers };
    }
    return undefined;
  }

  acknowledged({ key, number }: JournaledPut, revision: number): void {
    this.#end(key, number).acknowledged = { number, revision };
    const told = this.#unanswered.get(number);
    this.#unanswered.delete(number);
    if (told === revision) return;
    const name = `put ${number} of key ${key}`;
    if (told !== undefined) {
      this.#found(`${name} was acknowledged as revision ${revision} and told as ${told}`);
    } else if (revision > this.#watched.until) {
      this.#untold.set(number, revision);
    } else if (revision > this.#watched.after) {
      this.#found(`${name}, revision ${revision}, was left out by the watch`);
    }
  }

  /** It has had no effect, and will have none. */
  refused({ key, number }: JournaledPut): void {
    this.#end(key, number);
    if (this.#unanswered.delete(number)) this.#found(`put ${number} was refused, and was told`);
  }

  /** It may have happened, or happen yet. */
  unknown({ key, number }: JournaledPut): void {
    const told = this.#unanswered.delete(number);
    this.#end(key, number).unknown.set(number, { told });
  }

  /** A watch begins behind this revision; what came before it is not judged. */
  watchBegan(afterRevision: number): void {
    this.#watched = { after: afterRevision, until: afterRevision };
    for (const [number, revision] of this.#untold) {
      if (revision <= afterRevision) this.#untold.delete(number);
    }
  }

  /** The watch told a put. */
  told({ key, number }: JournaledPut, revision: number): void {
    const acknowledged = this.#untold.get(number);
    const unknown = this.#keys[key]?.unknown.get(number);
    if (acknowledged !== undefined) {
      this.#untold.delete(number);
      if (acknowledged === revision) return;
      const both = `was acknowledged as revision ${acknowledged} and told as ${revision}`;
      this.#found(`put ${number} of key ${key} ${both}`);
    } else if (this.#called.has(number) && !this.#unanswered.has(number)) {
      this.#unanswered.set(number, revision);
    } else if (unknown?.told === false) {
      unknown.told = true;
    } else {
      this.#found(`put ${number} of key ${key} was told twice or had been refused (${revision})`);
    }
  }

  /** The watch has told everything up to this revision. */
  toldUntil(revision: number): void {
    this.#watched.until = Math.max(this.#watched.until, revision);
    for (const [number, acknowledged] of this.#untold) {
      if (acknowledged > revision) continue;
      this.#untold.delete(number);
      this.#found(`put ${number}, revision ${acknowledged}, was left out by the watch`);
    }
  }

  /** Compares with what the store holds when nothing is under way. */
  compare(held: ReadonlyMap<number, { readonly number: number; readonly revision: number }>): void {
    this.#keys.forEach(({ acknowledged, unknown }, key) => {
      const found = held.get(key);
      if (found === undefined) {
        if (acknowledged === undefined) return;
        this.#found(`key ${key} is gone; put ${acknowledged.number} was acknowledged last`);
        return;
      }
      const { number, revision } = found;
      if (number === acknowledged?.number) return;
      if (unknown.has(number) && revision > (acknowledged?.revision ?? 0)) return;
      const last = acknowledged === undefined ? "nothing" : `put ${acknowledged.number}`;
      this.#found(`key ${key} holds put ${number}, but ${last} was acknowledged last`);
    });
  }

  #end(key: number, number: number): KeyHistory {
    const history = this.#keys[key]!;
    history.isBusy = false;
    this.#called.delete(number);
    return history;
  }

  #found(problem: string): void {
    if (this.problems.length < problemsMax) this.problems.push(problem);
  }
}
