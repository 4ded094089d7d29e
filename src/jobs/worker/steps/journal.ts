import { invariant } from "../../../base/invariant.ts";
import {
  type EntryWrite,
  entryJson,
  failureKey,
  GUARD_KEY,
  isStep,
  type JournalEntry,
  type StepEntry,
  type UndoEntry,
} from "../../store/journal-entry.ts";
import type { LoadedJournal } from "../../store/read-journal.ts";
import type { StepStore } from "./attempt-port.ts";
import { type Call, refused, type StepCall } from "./call.ts";
import { CallNames } from "./call-names.ts";

/** The results and errors of all steps of a job. */
const bytesMax = 16 * 1_048_576;
/** The failures of steps without `attempts` that a job's handler may catch. */
const caughtMax = 5_000;
/** Up to this many entries are written by the transaction that pauses the job. */
const entriesWithPauseMax = 16;

/**
 * A job's journal as one run sees it. An outcome need not be stored when the handler gets it, only before
 * it can have an effect: before the next step starts or the job pauses. If the process dies earlier, nothing
 * outside has depended on it. So entries are written in batches (rule: journal-before-effects).
 */
export class Journal {
  readonly loaded: LoadedJournal;
  /** Whether the handler has got the error of a graceful cancellation. */
  hasCanceled = false;
  /** Whether it has outcomes from 0.4.0 that have no order yet. */
  readonly isOrderedByTime: boolean;
  readonly #store: StepStore;
  /** The keys of the finished steps and children that this run has not reached. */
  readonly unreached = new Set<string>();
  readonly #stepsMax: number;
  readonly #names: CallNames;
  /** How often steps with each name have failed in this run. */
  readonly #failedUses = new Map<string, number>();
  readonly #counted = new Set<string>();
  /** The keys that have changed since the last write, in the order of their last change. */
  readonly #unsaved = new Set<string>();
  /** The values of those keys that are not the entries of calls. */
  readonly #notes = new Map<string, string>();
  #writing: Promise<void> | undefined;
  #lastOrder = 0;
  #bytes = 0;
  #caught = 0;

  constructor(loaded: LoadedJournal, store: StepStore, stepsMax: number) {
    this.loaded = loaded;
    this.#stepsMax = stepsMax;
    this.#names = new CallNames(loaded.entries);
    this.#store = store;
    for (const [key, entry] of loaded.entries) {
      const { order = 0, after, threw } = entry;
      const { clearedOrder = 0, error } = isStep(entry) ? entry : {};
      this.#lastOrder = Math.max(this.#lastOrder, order, after ?? 0, clearedOrder);
      this.hasCanceled ||= threw === "cancellation";
      if (error !== undefined) this.#bytes += JSON.stringify(error).length;
      if (entry.kind === "failure") this.#caught += 1;
      else if (after !== undefined) this.#counted.add(key);
      const hasEffects = entry.kind === "step" || entry.kind === "children";
      if (hasEffects && order > 0 && !threw && !entry.within) this.unreached.add(key);
    }
    let isOrderedByTime = false;
    for (const [key, { bytes, since }] of loaded.steps) {
      // Signals are the sender's to limit.
      if (!key.startsWith("signal/")) this.#bytes += bytes;
      if (since === undefined || this.#counted.has(key)) continue;
      this.#counted.add(key);
      isOrderedByTime = true;
    }
    this.isOrderedByTime = isOrderedByTime;
  }

  get isSaved(): boolean {
    return this.#unsaved.size === 0 && this.#writing === undefined;
  }

  get isWriting(): boolean {
    return this.#writing !== undefined;
  }

  /** Gives a call its key, and the entry that an earlier run has stored. */
  attach(call: Call, open: ReadonlySet<Call>): void {
    this.#names.take(call, open);
    const { kind, name } = call;
    const { entries } = this.loaded;
    const key = `${kind}/${name}`;
    if (!this.#counted.has(key) && this.#counted.size >= this.#stepsMax) {
      const advice = "continue in a new job, or raise stepsMax with configure()";
      throw refused(`the job has ${this.#stepsMax} steps, which is the limit; ${advice}`);
    }
    this.#counted.add(key);
    if (this.loaded.guard !== undefined && !entries.has(key) && this.#isRenamed(key))
      this.setGuard(undefined);
    this.unreached.delete(key);
    const hasFailed = this.#caught > 0 && kind === "step" && entries.has(this.#failureKey(name));
    call.key = hasFailed ? this.#failureKey(name) : key;
    const stored = entries.get(call.key);
    if (stored === undefined) return;
    call.isKnown = stored.after !== undefined;
    if (call.isKnown) call.entry = { since: call.entry.since, ...stored };
    else call.update(stored);
  }

  /** Called when the handler gets a call's outcome. */
  detach(call: Call): void {
    const { key, name, entry } = call;
    if (entry.kind === "failure") this.#failedUses.set(name, this.failedUses(name) + 1);
    if (key !== "") this.#names.release(call);
  }

  /**
   * The name of a finished step that this run must reach before it may start a new one. It is set when an
   * error outside of steps has left the handler. The journal has no trace of such an error, so the next
   * attempt may get past it, and leave behind the `catch` block that has refunded the order.
   */
  get guard(): string | undefined {
    const { guard } = this.loaded;
    return guard !== undefined && this.unreached.has(`step/${guard}`) ? guard : undefined;
  }

  setGuard(step: string | undefined): void {
    if (step === this.loaded.guard) return;
    this.loaded.guard = step;
    this.#note(GUARD_KEY, step);
  }

  declareUndo(step: string, entry: UndoEntry): void {
    this.loaded.undos.set(step, entry);
    this.#note(`undo/${step}`, entry);
  }

  nextOrder(): number {
    return ++this.#lastOrder;
  }

  /** Counts the result or the error of a step. */
  spend(bytes: number, step: string): void {
    if (this.#bytes + bytes > bytesMax) {
      const advice = "store results elsewhere and return references";
      throw refused(
        `with step ${JSON.stringify(step)}, the job's steps exceed ${bytesMax} bytes; ${advice}`,
      );
    }
    this.#bytes += bytes;
  }

  /** Moves a step without `attempts` to the key for its failure, which leaves its name free. */
  moveToFailure(call: StepCall): void {
    if (++this.#caught > caughtMax) {
      const what = `the handler has caught ${caughtMax} failures of steps, which is the limit`;
      throw refused(`${what}; give step ${JSON.stringify(call.name)} the option attempts`);
    }
    const { generation } = call.entry;
    if (this.loaded.entries.has(call.key))
      this.set(call.key, generation ? { kind: "step", generation } : undefined);
    call.key = this.#failureKey(call.name);
    call.update({ kind: "failure" });
  }

  /** Deletes the stored failures of a step, from its current use or from its first. */
  clearFailures(name: string, from: "current" | "first"): void {
    const { entries } = this.loaded;
    const first = from === "first" ? 0 : this.failedUses(name);
    for (let use = first; entries.has(failureKey(name, use)); use++)
      this.set(failureKey(name, use), undefined);
  }

  step(key: string): StepEntry | undefined {
    const entry = this.loaded.entries.get(key);
    return isStep(entry) ? entry : undefined;
  }

  failedUses(name: string): number {
    return this.#failedUses.get(name) ?? 0;
  }

  /** Sets or deletes an entry. The next `flush` writes it. */
  set(key: string, entry: JournalEntry | undefined): void {
    const { entries } = this.loaded;
    const isRewritten = entry !== undefined && entries.get(key)?.order !== undefined;
    invariant(!isRewritten, `the outcome of ${key} is recorded twice`);
    if (entry === undefined) entries.delete(key);
    else entries.set(key, entry);
    this.#unsaved.delete(key);
    this.#unsaved.add(key);
  }

  /** Notes the entry of a step that was saved with its result. */
  setSaved({ key, entry }: Call): void {
    this.loaded.entries.set(key, entry);
    if (this.#unsaved.size > 0) this.#unsaved.delete(key);
  }

  /** Resolves once all entries so far are stored. After a failure, every call rejects. */
  async flush(): Promise<void> {
    if (this.#writing !== undefined) await this.#writing;
    if (this.#writing === undefined && this.#unsaved.size > 0) this.#writing = this.#write();
    await this.#writing;
  }

  /** Returns the unsaved entries for the pause to write, or `undefined` if they need a `flush`. */
  takeForPause(): EntryWrite[] | undefined {
    if (this.isWriting || this.#unsaved.size > entriesWithPauseMax) return undefined;
    if (this.#notes.size > 0) return undefined;
    const hasError = [...this.#unsaved].some((key) => this.step(key)?.error);
    return hasError ? undefined : this.#takeUnsaved();
  }

  async #write(): Promise<void> {
    // Let the calls that the handler has made together share the write.
    await undefined;
    await this.#store.write(this.#takeUnsaved());
    this.#writing = undefined;
  }

  #takeUnsaved(): EntryWrite[] {
    const { entries } = this.loaded;
    const writes = Array.from(this.#unsaved, (key): EntryWrite => {
      const entry = entries.get(key);
      return [key, entry ? entryJson(entry) : this.#notes.get(key)];
    });
    this.#notes.clear();
    this.#unsaved.clear();
    return writes;
  }

  /** Released programs name steps after the attempt, as in `check-2`. That is not another path. */
  #isRenamed(key: string): boolean {
    const pattern = (one: string) => one.replaceAll(/\d+/g, "0");
    return [...this.unreached].some((other) => pattern(other) === pattern(key));
  }

  #note(key: string, value: unknown): void {
    if (value === undefined) this.#notes.delete(key);
    else this.#notes.set(key, JSON.stringify(value));
    this.#unsaved.add(key);
  }

  #failureKey(name: string): string {
    return failureKey(name, this.failedUses(name));
  }
}
