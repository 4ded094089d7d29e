import { LOG_ORIGIN, type LogIndex } from "../../../base/ids.ts";
import { findWrongKinds } from "../directory/file-kinds.ts";
import type { BatchHeader, Nonce } from "../format/batch-header.ts";
import { SECTOR_BYTES } from "../format/log-format.ts";
import { readBatch } from "../log/batch-reader.ts";
import type { LogContext } from "../log/log-context.ts";
import { listLog } from "../log/log-files.ts";
import type { BatchCheck, LogReplay } from "../log/log-replay.ts";
import { LogRecovery, openSegment } from "../log/recover-log.ts";
import { checkRun } from "../log/run-decoder.ts";
import { type HeldSegment, Segment } from "../log/segment.ts";
import { readHeadOfAnySize } from "../log/segment-heads.ts";
import { parseSegmentName, segmentName } from "../log/segment-name.ts";
import { readBuffer, SegmentReader } from "../log/segment-reader.ts";
import { type FoundBatch, findLaterBatch } from "../log/segment-scan.ts";
import { dataCorruption, FileDamage } from "../storage-errors.ts";

/** The readable parts of a possibly damaged log. */
export interface LogSurvey {
  /** The undamaged stretches of the log, in write order. */
  readonly stretches: readonly LogReplay[];
  /**
   * The start of each damaged region, in write order. The first is the one that prevents startup.
   */
  readonly damages: readonly FileDamage[];
  /** Directories and special files named like log files. They are treated as missing. */
  readonly wrongKinds: readonly FileDamage[];
  /** Whether no valid batch follows the last damage. */
  readonly isEndLost: boolean;
  /** Whether the log ends in an unacknowledged torn batch, which the next startup discards. */
  readonly isTorn: boolean;
  /** The highest commit index in any valid batch. */
  readonly commitIndex: LogIndex;
  /** All segment files, open for reading. The caller must close them. */
  readonly files: readonly HeldSegment[];
}

/**
 * Reads a whole log without changing it. Distinguishes damage from a torn tail as startup does, and
 * resumes at the next valid batch after any damage. Unlike startup, it decodes every entry. The
 * batches in `rejected` count as damaged even though they are well-formed. With the `kind`
 * `spare`, it reads the purged segments that have not been reused yet.
 */
export async function surveyLog(
  context: LogContext,
  rejected: readonly FileDamage[] = [],
  kind: "segment" | "spare" = "segment",
): Promise<LogSurvey> {
  const checkBatch: BatchCheck = (batch, changes) => {
    const damage = rejected.find((other) => isSamePosition(other, batch));
    if (damage !== undefined) throw damage;
    for (const change of changes) if (change.kind === "run") checkRun(batch, change.run.offset);
  };
  const files: HeldSegment[] = [];
  try {
    const names = await listLog(context).catch((error: unknown) => {
      if (error instanceof FileDamage) return error;
      throw error;
    });
    if (names instanceof FileDamage) return { ...noLog, damages: [names] };
    const own = names.filter((name) => parseSegmentName(name).kind !== "foreign");
    const wrongKinds = await findWrongKinds(context.fileSystem, context.directory, own, "file");
    for (const name of names) {
      const parsed = parseSegmentName(name);
      const isFile = !wrongKinds.some(({ path }) => path === `${context.directory}/${name}`);
      if (!("ordinal" in parsed) || parsed.kind !== kind || !isFile) continue;
      files.push(await openSegment(context, parsed.ordinal, "read", name));
    }
    const cuts = await extendShortFiles(files);
    const found = await new LogSurveyor(context, files, checkBatch).run();
    return withCuts({ ...found, wrongKinds, files }, cuts);
  } catch (error) {
    for (const { file } of files) await file.close();
    throw error;
  }
}

/** Gives the files that were cut short their old size, so that the batches before the cut count. */
async function extendShortFiles(files: HeldSegment[]): Promise<FileDamage[]> {
  const cuts: FileDamage[] = [];
  for (const [at, file] of files.entries()) {
    const bytes = (await readHeadOfAnySize(file))?.record.segmentBytes ?? 0;
    if (bytes <= file.bytes || bytes > segmentBytesMax) continue;
    cuts.push(dataCorruption(file.path, file.bytes, `it has ${file.bytes} bytes, not ${bytes}`));
    files[at] = { ...file, bytes };
  }
  return cuts;
}

const segmentBytesMax = 2 ** 31;

/** The end of the log is known only if an unused sector lies between it and the cut. */
function withCuts(log: LogSurvey, cuts: readonly FileDamage[]): LogSurvey {
  if (cuts.length === 0) return log;
  const last = log.stretches.at(-1)?.map?.current;
  const isEndCut = cuts.some(
    ({ path, offset }) => path === last?.path && (log.isTorn || last.end + SECTOR_BYTES > offset!),
  );
  const others = log.damages.filter(({ path }) => !cuts.some((cut) => cut.path === path));
  const damages = [...cuts, ...others].sort(
    (a, b) => Number(a.path > b.path) - Number(a.path < b.path),
  );
  return { ...log, damages, isEndLost: log.isEndLost || isEndCut };
}

const noLog: Omit<LogSurvey, "damages"> = {
  stretches: [],
  wrongKinds: [],
  isEndLost: true,
  isTorn: false,
  commitIndex: 0 as LogIndex,
  files: [],
};

type FilePlace = Pick<FileDamage, "path" | "offset">;

function isSamePosition(a: FilePlace, b: FilePlace): boolean {
  return a.path === b.path && a.offset === b.offset;
}

/** The position of a valid batch. */
interface BatchPosition {
  /** Index of the file. */
  readonly file: number;
  readonly offset: number;
  readonly header: BatchHeader;
}

type StretchEnd =
  | { readonly kind: "damage"; readonly damage: FileDamage }
  | { readonly kind: "end"; readonly isTorn: boolean };

class LogSurveyor {
  readonly #context: LogContext;
  readonly #files: readonly HeldSegment[];
  readonly #checkBatch: BatchCheck;
  readonly #buffer: Uint8Array;
  readonly #stretches: LogReplay[] = [];
  /** Nonces by segment ordinal, for the segments read so far and for their successors. */
  readonly #nonces = new Map<number, Nonce>();
  /** The highest sequence number seen. Only later batches matter. */
  #sequence = 0;

  constructor(context: LogContext, files: readonly HeldSegment[], checkBatch: BatchCheck) {
    this.#checkBatch = checkBatch;
    this.#context = context;
    this.#files = files;
    this.#buffer = readBuffer(Math.max(0, ...files.map((file) => file.bytes)));
  }

  async run(): Promise<Omit<LogSurvey, "files" | "wrongKinds">> {
    const damages: FileDamage[] = [];
    let end = await this.#readStretch(undefined);
    while (end.kind === "damage") {
      // Reading resumes at a rejected batch if its checksums are valid, and may reject it again.
      const before = damages.at(-1);
      if (before === undefined || !isSamePosition(before, end.damage)) damages.push(end.damage);
      const next = await this.#nextValidBatch(end.damage);
      if (next === undefined) break;
      end = await this.#readStretch(next);
    }
    const stretches = this.#stretches;
    const commitIndex = Math.max(0, ...stretches.map((stretch) => stretch.commitIndex));
    return {
      stretches,
      damages,
      isEndLost: end.kind === "damage",
      isTorn: end.kind === "end" && end.isTorn,
      commitIndex: commitIndex as LogIndex,
    };
  }

  /** Reads from a valid batch, or from the start, up to the next damage or the end of the log. */
  async #readStretch(from: BatchPosition | undefined): Promise<StretchEnd> {
    const files = this.#withoutGap(from?.file ?? 0);
    const recovery = new LogRecovery(this.#context, files, {}, this.#checkBatch);
    let end: StretchEnd;
    try {
      const segment = from === undefined ? undefined : await this.#resumed(from);
      const { wasCut } = await recovery.run(segment);
      end = { kind: "end", isTorn: wasCut };
    } catch (error) {
      if (!(error instanceof FileDamage)) throw error;
      end = { kind: "damage", damage: error };
    }
    this.#take(recovery.replay, from);
    if (end.kind === "end" && from !== undefined)
      end = (await this.#strayBatch(recovery.replay)) ?? end;
    const last = files.at(-1);
    if (end.kind === "damage" || last === this.#files.at(-1) || last === undefined) return end;
    const path = `${this.#context.directory}/${segmentName(last.ordinal + 1)}`;
    return { kind: "damage", damage: dataCorruption(path, 0, "the file is missing") };
  }

  /**
   * Looks for batches beyond the end of a stretch that was resumed after damage. If reading resumed
   * at too high a sequence number, the rest of the log has lower numbers and would otherwise go
   * unnoticed.
   */
  async #strayBatch({ map, nextSequence }: LogReplay): Promise<StretchEnd | undefined> {
    const { ordinal, end } = map!.current;
    for (const held of this.#files) {
      const nonce = this.#nonces.get(held.ordinal);
      if (held.ordinal < ordinal || nonce === undefined) continue;
      const range = { from: held.ordinal === ordinal ? end : 0, to: held.bytes };
      const wanted = { nonce, sequence: 0 };
      const found = await findLaterBatch(this.#reader(held), range, wanted);
      // A torn batch's header has the expected sequence number.
      if (found === undefined || found.header.sequence === nextSequence) continue;
      const what = `batch ${found.header.sequence} follows batch ${nextSequence! - 1}`;
      return { kind: "damage", damage: dataCorruption(held.path, found.offset, what) };
    }
    return undefined;
  }

  #take(replay: LogReplay, from: BatchPosition | undefined): void {
    const read = Math.max(from?.header.sequence ?? 0, replay.newest?.sequence ?? 0);
    this.#sequence = Math.max(this.#sequence, read);
    if (replay.newest === undefined) return;
    this.#stretches.push(replay);
    for (const { ordinal, nonce, nextNonce } of replay.map?.segments ?? []) {
      this.#nonces.set(ordinal, nonce);
      if (nextNonce !== unknownNonce) this.#nonces.set(ordinal + 1, nextNonce);
    }
  }

  /** Returns the files with consecutive ordinals, starting at index `first`. */
  #withoutGap(first: number): readonly HeldSegment[] {
    const ordinal = (this.#files[first]?.ordinal ?? 0) - first;
    const end = this.#files.findIndex((file, i) => i > first && file.ordinal !== ordinal + i);
    return this.#files.slice(first, end < 0 ? undefined : end);
  }

  /** Returns the segment to resume in, or `undefined` to start normally at its first batch. */
  async #resumed({ file, offset, header }: BatchPosition): Promise<Segment | undefined> {
    if (offset === 0 && header.kind === "segment") return undefined;
    const held = this.#files[file]!;
    const nextNonce = (await this.#nonceOf(file + 1)) ?? unknownNonce;
    const identity = { nonce: header.nonce, nextNonce, position: LOG_ORIGIN };
    const segment = new Segment(held, identity);
    segment.end = offset;
    return segment;
  }

  /** Finds the next fully valid batch after the damage. */
  async #nextValidBatch(damage: FileDamage): Promise<BatchPosition | undefined> {
    const damaged = this.#files.findIndex(({ path }) => path >= damage.path);
    if (damaged < 0) return undefined;
    for (let file = damaged; file < this.#files.length; file++) {
      const held = this.#files[file]!;
      const nonce = await this.#nonceOf(file);
      if (nonce === undefined) continue;
      const from = held.path === damage.path ? (damage.offset ?? 0) : 0;
      const found = await this.#validIn(file, from, nonce);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  async #validIn(file: number, start: number, nonce: Nonce): Promise<BatchPosition | undefined> {
    const held = this.#files[file]!;
    const reader = this.#reader(held);
    let sequence = this.#sequence;
    for (let from = start; ;) {
      const range = { from, to: held.bytes };
      const found = await findLaterBatch(reader, range, { nonce, sequence });
      if (found === undefined) return undefined;
      const { offset, header } = found;
      sequence = header.sequence;
      const batch = await readBatch(reader, offset, held.bytes, { nonce, sequence });
      if (batch !== undefined) return { file, offset, header };
      from = offset + SECTOR_BYTES;
    }
  }

  /**
   * Returns a segment's nonce as recorded in its predecessor. If that record is lost, uses the
   * nonce of the batch with the highest sequence number, because leftover batches in a recycled
   * file have lower numbers.
   */
  async #nonceOf(file: number): Promise<Nonce | undefined> {
    const held = this.#files[file];
    if (held === undefined) return undefined;
    const known = this.#nonces.get(held.ordinal);
    if (known !== undefined) return known;
    const reader = this.#reader(held);
    const range = { from: 0, to: held.bytes };
    let newest: FoundBatch | undefined;
    for (;;) {
      const sequence = newest?.header.sequence ?? this.#sequence;
      const wanted = { nonce: undefined, sequence };
      const later = await findLaterBatch(reader, range, wanted);
      if (later === undefined) return newest?.header.nonce;
      newest = later;
      range.from = later.offset;
    }
  }

  #reader(file: HeldSegment): SegmentReader {
    return new SegmentReader(file.path, file.file, () => file.bytes, this.#buffer);
  }
}

/** A nonce that matches no batch, so later batches are found by sequence number. */
const unknownNonce: Nonce = 0n;
