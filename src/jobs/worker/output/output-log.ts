import {
  cursorOf,
  DROPPED,
  OUTPUT_BYTES_MAX,
  OUTPUT_EVENT_BYTES,
  type OutputSource,
  type OutputState,
  RESTART,
  VALUE,
} from "../../store/stored-output.ts";
import type { Activity, Emission } from "../steps/attempt-port.ts";

/** The activities that affect the output. */
export type OutputActivity = Extract<Activity, { kind: "emitted" | "settled" | "started" }>;

/** A chunk and the changes to the sources, which are stored atomically. Values are JSON. */
export interface OutputBatch {
  readonly chunk: { readonly cursor: string; readonly value: string } | undefined;
  readonly sources: readonly (readonly [name: string, value: string | undefined])[];
}

/** About the size of a chunk's key and fields. */
const chunkBytes = 160;

/**
 * Turns the activities of one attempt into the events of its job's output (rule: output-once). A step that
 * runs again restarts. Code outside of steps is replayed, so its values are counted from the outcome before
 * them, and skipped if an earlier run has moved past them. Counting works even if they contain the time.
 */
export class OutputLog {
  readonly #token: number;
  readonly #sources: Map<string, OutputSource>;
  #bytes: number;
  #next = 0;
  /** The source outside of steps that has unsettled values, and the number of all its values. */
  #open: { readonly name: string; readonly count: number } | undefined;
  /** The steps whose last value was dropped. */
  #dropping = new Set<string | undefined>();
  /** The batch so far. */
  readonly #changed = new Set<string>();
  readonly #steps: string[] = [];
  readonly #events: string[] = [];
  #at: number | undefined;

  constructor(token: number, { bytes, sources }: OutputState) {
    this.#token = token;
    this.#bytes = bytes;
    this.#sources = new Map(sources);
  }

  get isAtLimit(): boolean {
    return this.#bytes > OUTPUT_BYTES_MAX;
  }

  get changedSources(): number {
    return this.#changed.size;
  }

  /** Returns a copy for the next batch. It takes the place of this log once that batch is stored. */
  fork(): OutputLog {
    const copy = new OutputLog(this.#token, { bytes: this.#bytes, sources: this.#sources });
    copy.#next = this.#next;
    copy.#open = this.#open;
    copy.#dropping = new Set(this.#dropping);
    return copy;
  }

  /** With `isRefused`, a value leaves only a note that it is missing. */
  add(activity: OutputActivity, at: number, isRefused: boolean): void {
    if (this.isAtLimit) return;
    if (activity.kind === "emitted") this.#emit(activity, at, isRefused);
    else if (activity.kind === "settled") this.#settle();
    else this.#restartStep(activity.name, at);
  }

  batch(): OutputBatch {
    const sources = [...this.#changed].map(
      (name) => [name, JSON.stringify(this.#sources.get(name))] as const,
    );
    if (this.#events.length === 0) return { chunk: undefined, sources };
    const [token, first] = [this.#token, this.#next - this.#events.length];
    const head = JSON.stringify({
      token,
      first,
      at: this.#at,
      bytes: this.#bytes,
      steps: this.#steps,
    });
    const value = `${head.slice(0, -1)},"events":[${this.#events.join()}]}`;
    return { chunk: { cursor: cursorOf(token, this.#next - 1), value }, sources };
  }

  get #cursor(): string {
    return cursorOf(this.#token, this.#next);
  }

  #emit(emission: Emission, at: number, isRefused: boolean): void {
    const { json, step, place, isExcess, isInvalid } = emission;
    // `Emitter` also counts the values that were skipped or refused, so it may reach the limit first.
    if (isExcess) {
      this.#bytes = OUTPUT_BYTES_MAX;
      return this.#append(VALUE, at, step, json);
    }
    if (place !== undefined && !this.#admit(place, at)) return;
    if (step !== undefined && !this.#sources.has(`step/${step}`))
      this.#set(`step/${step}`, { first: this.#cursor });
    if (!isRefused && !isInvalid) {
      this.#dropping.delete(step);
      this.#append(VALUE, at, step, json);
    } else if (!this.#dropping.has(step)) {
      this.#dropping.add(step);
      this.#append(DROPPED, at, step, '"refused"');
    }
  }

  /** Returns false for a value outside of steps that is only being replayed. */
  #admit({ after, isFresh, index }: NonNullable<Emission["place"]>, at: number): boolean {
    const name = `after/${after}`;
    const earlier = this.#sources.get(name);
    if (earlier && isFresh && index === 0) this.#restartHandler(earlier.first, at);
    else if (index < (earlier?.settled ?? 0)) return false;
    else if (earlier?.open && index === (earlier.settled ?? 0))
      this.#restartHandler(earlier.open, at);
    const source = this.#sources.get(name);
    if (source?.open === undefined)
      this.#set(name, { first: this.#cursor, ...source, open: this.#cursor });
    this.#open = { name, count: index + 1 };
    return true;
  }

  #settle(): void {
    if (this.#open === undefined) return;
    const { name, count } = this.#open;
    this.#set(name, { first: this.#sources.get(name)!.first, settled: count });
    this.#open = undefined;
  }

  #restartHandler(from: string, at: number): void {
    for (const [name, { first, settled, open = "" }] of this.#sources) {
      if (!name.startsWith("after/")) continue;
      if (first >= from) this.#set(name, undefined);
      else if (open >= from) this.#set(name, { first, settled });
    }
    this.#dropping.delete(undefined);
    this.#open = undefined;
    this.#append(RESTART, at, undefined, `"${from}"`);
  }

  #restartStep(step: string, at: number): void {
    // After `retry`, the values that followed the step's old outcome are outdated too.
    const following = this.#sources.get(`after/step/${step}`);
    if (following !== undefined) this.#restartHandler(following.first, at);
    const earlier = this.#sources.get(`step/${step}`);
    if (earlier === undefined) return;
    this.#set(`step/${step}`, undefined);
    this.#dropping.delete(step);
    this.#append(RESTART, at, step, `"${earlier.first}"`);
  }

  #set(name: string, source: OutputSource | undefined): void {
    if (source === undefined) this.#sources.delete(name);
    else this.#sources.set(name, source);
    this.#changed.add(name);
  }

  #append(kind: number, at: number, step: string | undefined, json: string): void {
    if (this.isAtLimit) return;
    if (this.#at === undefined) this.#bytes += chunkBytes;
    this.#at ??= at;
    if (step !== undefined && !this.#steps.includes(step)) {
      this.#steps.push(step);
      this.#bytes += Buffer.byteLength(step);
    }
    this.#bytes += Buffer.byteLength(json) + OUTPUT_EVENT_BYTES;
    const place = `${at - this.#at},${this.#steps.indexOf(step!)}`;
    this.#events.push(
      this.isAtLimit ? `[${DROPPED},${place},"limit"]` : `[${kind},${place},${json}]`,
    );
    this.#next += 1;
  }
}
