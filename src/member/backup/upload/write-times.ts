import type { Clock } from "../../../base/ports/clock.ts";
import { compareProgress, type Progress } from "../format/backup-name.ts";

/** The state of the store after a log entry. */
export interface AppliedState extends Progress {
  readonly index: number;
}

/** Says when the changes since the previous mark were applied. */
export interface WriteMark extends AppliedState {
  /** The Unix time by which all of them had been applied. */
  readonly atMs: number;
  /** The clock time before which none was acknowledged, if this node acknowledged them. */
  readonly sinceMs: number | undefined;
}

/** A mark takes about 100 bytes. Beyond this many, times become less exact. */
const marksMax = 16_384;

/** Remembers when the store changed, to the millisecond. The log has no wall-clock times. */
export class WriteTimes {
  readonly #clock: Pick<Clock, "wallMs" | "nowMs">;
  /** In log order. The last one is always kept. */
  #marks: WriteMark[] = [];

  constructor(clock: Pick<Clock, "wallMs" | "nowMs">) {
    this.#clock = clock;
  }

  get last(): WriteMark | undefined {
    return this.#marks.at(-1);
  }

  /** Call after entries have been applied. Does nothing unless keys or users have changed. */
  note(index: number, revision: number, authRevision: number, isLeader: boolean): void {
    const { last } = this;
    if (last?.revision === revision && last.authRevision === authRevision) return;
    const atMs = Math.max(0, Math.floor(this.#clock.wallMs()));
    // An older mark of the same millisecond adds nothing.
    const replaced = last?.atMs === atMs && this.#marks.length > 1 ? this.#marks.pop() : undefined;
    const isOwn = isLeader && last !== undefined;
    const sinceMs = replaced ? replaced.sinceMs : isOwn ? this.#clock.nowMs() : undefined;
    this.#marks.push({ index, revision, authRevision, atMs, sinceMs });
    if (this.#marks.length >= marksMax) this.#thin();
  }

  /** Returns the marks after the entry `index`. */
  after(index: number): WriteMark[] {
    return this.#marks.filter((mark) => mark.index > index);
  }

  /** Returns the first mark of a change that `state` lacks. */
  firstBeyond(state: AppliedState): WriteMark | undefined {
    return this.#marks.find((mark) => mark.index > state.index && compareProgress(mark, state) > 0);
  }

  /** Drops the marks before the entry `index`. */
  forgetBefore(index: number): void {
    const { last } = this;
    this.#marks = this.#marks.filter((mark) => mark.index >= index || mark === last);
  }

  /** Joins the older half of the marks in pairs. */
  #thin(): void {
    const older = this.#marks.splice(0, marksMax / 2);
    const joined = older.flatMap((mark, at) =>
      at % 2 === 0 ? [] : { ...mark, sinceMs: older[at - 1]!.sinceMs },
    );
    this.#marks = joined.concat(this.#marks);
  }
}
