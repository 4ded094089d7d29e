/** An issued put. Its value starts with its unique number. */
export interface JournaledPut {
  readonly key: number;
  readonly number: number;
}

interface KeyHistory {
  isBusy: boolean;
  acknowledged: { readonly number: number; readonly revision: number } | undefined;
  /** Puts of unknown outcome, and whether the watch has delivered them. */
  readonly unknown: Map<number, { delivered: boolean }>;
}

const problemsMax = 20;

/**
 * Compares the results of puts with a watch on the same keys. Every acknowledged put must be
 * delivered once at its revision, no refused put may be delivered, and each key must end with its
 * last acknowledged value. Stores only in-flight puts and one entry per key.
 */
export class WriteJournal {
  readonly problems: string[] = [];
  readonly #keys: KeyHistory[];
  /** Puts in flight. */
  readonly #called = new Set<number>();
  /** Revisions of puts that were acknowledged but not yet delivered. */
  readonly #undelivered = new Map<number, number>();
  /** Revisions of puts that were delivered but not yet acknowledged. */
  readonly #unanswered = new Map<number, number>();
  #numbers = 0;
  #next = 0;
  /** The watch has covered all revisions in (`after`, `until`]. */
  #watched = { after: 0, until: 0 };

  constructor(keys: number) {
    this.#keys = Array.from({ length: keys }, () => ({
      isBusy: false,
      acknowledged: undefined,
      unknown: new Map(),
    }));
  }

  /** The number of acknowledged puts that the watch has not delivered yet. */
  get undelivered(): number {
    return this.#undelivered.size;
  }

  /** Starts a put on the next idle key, or returns `undefined` if all keys are busy. */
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
    const delivered = this.#unanswered.get(number);
    this.#unanswered.delete(number);
    if (delivered === revision) return;
    const name = `put ${number} of key ${key}`;
    if (delivered !== undefined) {
      this.#report(
        `${name} was acknowledged as revision ${revision} but delivered as ${delivered}`,
      );
    } else if (revision > this.#watched.until) {
      this.#undelivered.set(number, revision);
    } else if (revision > this.#watched.after) {
      this.#report(`${name}, revision ${revision}, was skipped by the watch`);
    }
  }

  /** Records that a put will never take effect. */
  refused({ key, number }: JournaledPut): void {
    this.#end(key, number);
    if (this.#unanswered.delete(number)) this.#report(`put ${number} was refused but delivered`);
  }

  /** Records that a put may have taken effect, or still may. */
  unknown({ key, number }: JournaledPut): void {
    const delivered = this.#unanswered.delete(number);
    this.#end(key, number).unknown.set(number, { delivered });
  }

  /** Records that a watch starts after this revision. Earlier puts are not checked. */
  watchBegan(afterRevision: number): void {
    this.#watched = { after: afterRevision, until: afterRevision };
    for (const [number, revision] of this.#undelivered) {
      if (revision <= afterRevision) this.#undelivered.delete(number);
    }
  }

  /** Records that the watch delivered a put. */
  delivered({ key, number }: JournaledPut, revision: number): void {
    const acknowledged = this.#undelivered.get(number);
    const unknown = this.#keys[key]?.unknown.get(number);
    if (acknowledged !== undefined) {
      this.#undelivered.delete(number);
      if (acknowledged === revision) return;
      const both = `was acknowledged as revision ${acknowledged} but delivered as ${revision}`;
      this.#report(`put ${number} of key ${key} ${both}`);
    } else if (this.#called.has(number) && !this.#unanswered.has(number)) {
      this.#unanswered.set(number, revision);
    } else if (unknown?.delivered === false) {
      unknown.delivered = true;
    } else {
      this.#report(
        `put ${number} of key ${key} was delivered twice or had been refused (${revision})`,
      );
    }
  }

  /** Records that the watch has delivered everything up to this revision. */
  deliveredUntil(revision: number): void {
    this.#watched.until = Math.max(this.#watched.until, revision);
    for (const [number, acknowledged] of this.#undelivered) {
      if (acknowledged > revision) continue;
      this.#undelivered.delete(number);
      this.#report(`put ${number}, revision ${acknowledged}, was skipped by the watch`);
    }
  }

  /** Compares the journal with the store's contents. No put may be in flight. */
  compare(held: ReadonlyMap<number, { readonly number: number; readonly revision: number }>): void {
    this.#keys.forEach(({ acknowledged, unknown }, key) => {
      const found = held.get(key);
      if (found === undefined) {
        if (acknowledged === undefined) return;
        this.#report(`key ${key} is gone; put ${acknowledged.number} was acknowledged last`);
        return;
      }
      const { number, revision } = found;
      if (number === acknowledged?.number) return;
      if (unknown.has(number) && revision > (acknowledged?.revision ?? 0)) return;
      const last = acknowledged === undefined ? "nothing" : `put ${acknowledged.number}`;
      this.#report(`key ${key} holds put ${number}, but ${last} was acknowledged last`);
    });
  }

  #end(key: number, number: number): KeyHistory {
    const history = this.#keys[key]!;
    history.isBusy = false;
    this.#called.delete(number);
    return history;
  }

  #report(problem: string): void {
    if (this.problems.length < problemsMax) this.problems.push(problem);
  }
}
