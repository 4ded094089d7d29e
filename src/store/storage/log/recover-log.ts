import type { LogIndex } from "../../../base/ids.ts";
import { invariant } from "../../../base/invariant.ts";
import type { OpenStorageOptions } from "../../../raft/ports/storage-engine.ts";
import { refuseWrongKind } from "../directory/file-kinds.ts";
import { dataCorruption, naming } from "../storage-errors.ts";
import type { LogContext } from "./log-context.ts";
import { findLogFiles } from "./log-files.ts";
import { type BatchCheck, LogReplay, type NewestBatch } from "./log-replay.ts";
import type { HeldSegment, Segment } from "./segment.ts";
import { findUnneeded } from "./segment-heads.ts";
import { segmentName } from "./segment-name.ts";
import { READ_BUFFER_BYTES, readBuffer, SegmentReader } from "./segment-reader.ts";
import { findLaterBatch } from "./segment-scan.ts";
import { isUsableSize } from "./segment-sizes.ts";
import type { Spare } from "./spare-segments.ts";

/** The result of recovering a log directory. */
export interface RecoveredState {
  readonly replay: LogReplay;
  readonly newest: NewestBatch;
  /** Whether a torn batch lies at the next write position. */
  readonly wasCut: boolean;
  /** The prepared next segment, if there is one of a usable size. */
  readonly held: HeldSegment | undefined;
  readonly spares: readonly Spare[];
}

export type RecoveryReports = Pick<OpenStorageOptions, "onProgress" | "onNotice">;

/**
 * Recovers a log (rule: log-replay). Throws `DATA_CORRUPTION` if data that was once durable is
 * damaged or missing, and closes its files before throwing.
 *
 * `covered` is the last index in a complete snapshot. Segments that are kept only for followers are
 * not read until a follower needs them.
 */
export async function recoverLog(
  context: LogContext,
  reports: RecoveryReports,
  covered = 0 as LogIndex,
): Promise<RecoveredState> {
  const onNotice = reports.onNotice ?? (() => undefined);
  const found = await findLogFiles(context, onNotice);
  const files: HeldSegment[] = [];
  try {
    for (const ordinal of found.segments) files.push(await openSegment(context, ordinal));
    const recovery = new LogRecovery(context, files, reports);
    await recovery.leaveUnneeded(covered);
    const { unused, ...replayed } = await recovery.run();
    let held: HeldSegment | undefined;
    for (const file of unused) {
      // A file of an unusable size was left by a run with other settings, and is recreated when
      // needed.
      if (isUsableSize(context, file.bytes)) held = file;
      else await file.file.close();
    }
    return { ...replayed, held, spares: found.spares };
  } catch (error) {
    for (const file of files) await file.file.close();
    throw error;
  }
}

/** Opens a segment, for writing too unless `access` is `read`. */
export async function openSegment(
  context: LogContext,
  ordinal: number,
  access: "read" | "readWrite" = "readWrite",
  name = segmentName(ordinal),
): Promise<HeldSegment> {
  const { directory, fileSystem } = context;
  const path = `${directory}/${name}`;
  const status = await naming("reading", path, () => fileSystem.stat(path));
  refuseWrongKind(path, status, "file");
  const file = await naming("opening", path, () =>
    fileSystem.open(path, { access, durable: true }),
  );
  return { ordinal, path, file, bytes: status?.bytes ?? 0 };
}

/** The result of `LogRecovery`. */
export interface ReplayedLog extends Omit<RecoveredState, "held" | "spares"> {
  /** The files after the last segment of the log, still open. */
  readonly unused: readonly HeldSegment[];
}

/** Replays segments and decides whether the log ends in a harmless torn write or in damage. */
export class LogRecovery {
  readonly #context: LogContext;
  readonly #files: readonly HeldSegment[];
  readonly #reports: RecoveryReports;
  readonly #replay: LogReplay;
  readonly #buffer: Uint8Array;
  #unneeded: Awaited<ReturnType<typeof findUnneeded>> = new Map();

  constructor(
    context: LogContext,
    files: readonly HeldSegment[],
    reports: RecoveryReports,
    checkBatch?: BatchCheck,
  ) {
    this.#context = context;
    this.#files = files;
    this.#reports = reports;
    this.#replay = new LogReplay(checkBatch);
    this.#buffer = readBuffer(Math.max(0, ...files.map((file) => file.bytes)));
  }

  /** The replay state, which is available even if `run` has thrown. */
  get replay(): LogReplay {
    return this.#replay;
  }

  /** Makes `run` skip segments that are kept only for followers. See `findUnneeded`. */
  async leaveUnneeded(covered: LogIndex): Promise<void> {
    this.#unneeded = await findUnneeded(this.#files, covered);
  }

  /**
   * Replays from the start of the first file, or from the end of `segment` if given. Throws
   * `FileDamage` at the first data that was once durable and is now damaged.
   */
  async run(segment?: Segment): Promise<ReplayedLog> {
    for (const [i, file] of this.#files.entries()) {
      const reader = this.#reader(file);
      const progress = this.#progress(i);
      const known = this.#unneeded.get(i);
      if (known !== undefined && this.#replay.pass(file, known.head, known.next)) {
        progress(file.bytes);
        continue;
      }
      const end =
        segment !== undefined && i === 0
          ? await this.#replay.resume(segment, reader, progress)
          : await this.#replay.replay(file, reader, progress);
      if (end.kind === "roll") continue;
      if (this.#replay.map === undefined) throw this.#missingFirstBatch(file);
      await this.#refuseIfDamaged(i, end.offset, reader);
      if (end.looksTorn) this.#reportTornBatch(file, end.offset);
      this.#progress(i)(file.bytes);
      return this.#finish(end.offset === 0 ? i : i + 1, end.looksTorn);
    }
    // Every file ended with a `roll` batch, which implies a successor, so the next file is missing.
    const next = (this.#files.at(-1)?.ordinal ?? 0) + 1;
    const path = `${this.#context.directory}/${segmentName(next)}`;
    throw dataCorruption(path, 0, "the file is missing, though the log continues in it");
  }

  /** `nextFile` is the index of the first file that is not part of the log. */
  #finish(nextFile: number, wasCut: boolean): ReplayedLog {
    const newest = this.#replay.newest;
    invariant(newest !== undefined, "the replayed log has no batches");
    return { replay: this.#replay, newest, wasCut, unused: this.#files.slice(nextFile) };
  }

  /**
   * Distinguishes a torn tail from damage. A bad batch must once have been durable if a valid batch
   * follows it, or if two later segments exist, because the second of those is created only after
   * the first is in use.
   */
  async #refuseIfDamaged(i: number, offset: number, reader: SegmentReader): Promise<void> {
    const file = this.#files[i]!;
    const map = this.#replay.map!;
    const sequence = this.#replay.nextSequence!;
    const isBegun = map.current.ordinal === file.ordinal;
    const nonce = isBegun ? map.current.nonce : map.current.nextNonce;
    // Scan both files concurrently, because reading their unused space dominates the time to open a
    // short log. Both scans must finish before their files are closed.
    const scans = await Promise.allSettled([
      this.#refuseIfFollowed(file, offset, reader, { nonce, sequence }, offset),
      this.#refuseIfContinued(i, offset, isBegun),
    ]);
    for (const scan of scans) if (scan.status === "rejected") throw scan.reason;
  }

  /** Looks for more of the log in the files after file `i`, which appears to end at `offset`. */
  async #refuseIfContinued(i: number, offset: number, isBegun: boolean): Promise<void> {
    const file = this.#files[i]!;
    const sequence = this.#replay.nextSequence!;
    const next = this.#files[i + 1];
    if (next === undefined) return;
    const beyond = isBegun ? this.#files[i + 2] : next;
    if (beyond !== undefined) {
      const what = `batch ${sequence} is not valid, though segment ${beyond.ordinal} exists`;
      throw dataCorruption(file.path, offset, what);
    }
    const wanted = { nonce: this.#replay.map!.current.nextNonce, sequence };
    const reader = this.#reader(next, readBuffer(next.bytes));
    await this.#refuseIfFollowed(next, 0, reader, wanted, offset, file);
  }

  async #refuseIfFollowed(
    scanned: HeldSegment,
    from: number,
    reader: SegmentReader,
    wanted: { readonly nonce: bigint; readonly sequence: number },
    badOffset: number,
    bad: HeldSegment = scanned,
  ): Promise<void> {
    const range = { from, to: scanned.bytes };
    const later = await findLaterBatch(reader, range, wanted);
    if (later === undefined) return;
    const where = `byte ${later.offset} of ${scanned.path}`;
    const what = `batch ${wanted.sequence} is not valid, but batch ${later.header.sequence} at ${where} is`;
    throw dataCorruption(bad.path, badOffset, what);
  }

  /**
   * A segment's nonce is recorded in its predecessor. The oldest segment has none, so its first
   * batch must be readable.
   */
  #missingFirstBatch(file: HeldSegment): Error {
    return dataCorruption(file.path, 0, "the first batch of the oldest segment is not valid");
  }

  #reportTornBatch(file: HeldSegment, offset: number): void {
    this.#reports.onNotice?.(
      `${file.path}: cut an incomplete batch at byte ${offset}; it was never acknowledged`,
    );
  }

  #reader(file: HeldSegment, buffer = this.#buffer): SegmentReader {
    return new SegmentReader(file.path, file.file, () => file.bytes, buffer);
  }

  /**
   * Returns a progress callback for file `i`. It reports at most once per buffer, and at the end.
   */
  #progress(i: number): (offset: number) => void {
    const total = sum(this.#files);
    const before = sum(this.#files.slice(0, i));
    let reported = 0;
    return (offset) => {
      if (offset < reported + READ_BUFFER_BYTES && offset < this.#files[i]!.bytes) return;
      reported = offset;
      const done = before + offset;
      this.#reports.onProgress?.({ phase: "log", done, total, unit: "bytes" });
    };
  }
}

function sum(files: readonly HeldSegment[]): number {
  return files.reduce((bytes, file) => bytes + file.bytes, 0);
}
