/*
 * A piece holds the commands between two log positions, as the state machine applied them:
 *
 *     "denglog1" | body | CRC-32 of the name and the body (4, little-endian)
 *
 * The body is a sequence of two kinds of record, made of varints. `step` is the distance from the
 * log index of the previous record. Entries that are left out do not change the store.
 *
 *     command:   step (at least 1) | length | bytes
 *     mark:      0 | step | Unix time in milliseconds | revision + 1, or 0 if it is unknown
 *
 * A mark says that the commands since the previous mark were applied by that time, and led to that
 * revision. Every body ends with a mark. Steps are relative, so bodies can simply be joined.
 *
 * A mark with a step of 0, and no commands before it, says that the commands up to the next mark
 * were found in the log at a start. They may be much older than that mark.
 */
import { crc32 } from "node:zlib";
import { CodecError } from "../../../wire/codec/codec-error.ts";
import { keyToString } from "../../../wire/codec/key-string.ts";
import { Reader } from "../../../wire/codec/reader.ts";
import { decodeWriteCommand } from "../../../wire/codec/write-command-decoder.ts";
import { stampOf } from "../../../wire/codec/write-marks.ts";
import { Writer } from "../../../wire/codec/writer.ts";
import { corrupt } from "./corrupt.ts";

const magic = Buffer.from("denglog1");
const crcBytes = 4;
const varintBytesMax = 8;
/** Fits a renewal with a writer's identity. Longer commands need not be decoded. */
const renewalBytesMax = 256;
const stampBytes = 10;

export interface LoggedCommand {
  readonly index: number;
  readonly command: Uint8Array;
}

/** The commands up to one mark. */
export interface CommandGroup {
  readonly commands: readonly LoggedCommand[];
  readonly index: number;
  readonly atMs: number;
  readonly revision: number | undefined;
  /** Whether `atMs` is the time of a restart, and not of the commands. */
  readonly isLate: boolean;
}

/**
 * Builds the body of a piece. Of an unbroken run of renewals and time entries, it keeps only the
 * last copy of each. They only set a deadline from the highest timestamp, so the state is the same.
 */
export class PieceWriter {
  readonly #writer: Writer;
  #index: number;
  /** The current run, by command without its timestamp, in log order. */
  readonly #renewals = new Map<string, LoggedCommand>();
  #stampMs = 0;

  /** The piece begins after the entry `index`, and probably fits in `expectedBytes`. */
  constructor(index: number, expectedBytes: number) {
    this.#writer = new Writer(Buffer.allocUnsafeSlow(expectedBytes));
    this.#index = index;
  }

  get bytes(): number {
    return this.#writer.position;
  }

  add(index: number, command: Uint8Array): void {
    const stampMs = renewalStampOf(command);
    if (stampMs === undefined || stampMs < this.#stampMs) this.#endRun();
    if (stampMs === undefined) return this.#write(index, command);
    this.#stampMs = stampMs;
    const key = keyToString(command.subarray(0, -stampBytes));
    this.#renewals.delete(key);
    this.#renewals.set(key, { index, command });
  }

  mark(index: number, atMs: number, revision: number | undefined): void {
    this.#endRun();
    this.#writer.ensure(4 * varintBytesMax);
    for (const value of [0, index - this.#index, atMs, (revision ?? -1) + 1]) {
      this.#writer.varint(value);
    }
    this.#index = index;
  }

  /** Declares that the time of the next mark is that of a restart. Call it before any command. */
  markLate(): void {
    this.mark(this.#index, 0, undefined);
  }

  finish(): Uint8Array {
    return this.#writer.finish();
  }

  #endRun(): void {
    if (this.#renewals.size === 0) return;
    for (const { index, command } of this.#renewals.values()) this.#write(index, command);
    this.#renewals.clear();
  }

  #write(index: number, command: Uint8Array): void {
    const writer = this.#writer;
    writer.ensure(2 * varintBytesMax + command.length);
    writer.varint(index - this.#index);
    writer.varint(command.length);
    writer.raw(command);
    this.#index = index;
  }
}

function renewalStampOf(bytes: Uint8Array): number | undefined {
  const stampMs = bytes.length > renewalBytesMax ? undefined : stampOf(bytes);
  if (stampMs === undefined) return undefined;
  const command = decodeWriteCommand(bytes);
  if (command.kind !== "time" && command.kind !== "leaseKeepAlive") return undefined;
  // A session stores the command's outcome, which is data.
  return command.mark === undefined ? stampMs : undefined;
}

/** Returns the content of the piece `name`, in parts. */
export function framed(body: Uint8Array, name: string): Uint8Array[] {
  const end = Buffer.alloc(crcBytes);
  end.writeUInt32LE(checksumOf(body, name));
  return [magic, body, end];
}

/** Returns the body of the piece `name`. @throws EngineError `DATA_CORRUPTION` */
export function unframed(content: Buffer, name: string, shown: string): Uint8Array {
  const body = content.subarray(magic.length, -crcBytes);
  const isWhole =
    content.length >= magic.length + crcBytes &&
    magic.equals(content.subarray(0, magic.length)) &&
    content.readUInt32LE(content.length - crcBytes) === checksumOf(body, name);
  return isWhole ? body : corrupt(shown, "is damaged, truncated or renamed: its checksum is wrong");
}

function checksumOf(body: Uint8Array, name: string): number {
  return body.length === 0 ? crc32(name) : crc32(body, crc32(name));
}

/**
 * Decodes a body that must lead from the log index `from` to `to`. The commands are views of it.
 *
 * @throws EngineError `DATA_CORRUPTION`
 */
export function groupsOf(
  body: Uint8Array,
  from: number,
  to: number,
  shown: string,
): CommandGroup[] {
  const reader = new Reader(body);
  const groups: CommandGroup[] = [];
  let [index, commands, isLate] = [from, [] as LoggedCommand[], false];
  try {
    while (reader.hasMore()) {
      const step = reader.uint64("step");
      index += step || reader.uint64("step");
      if (step > 0) {
        commands.push({ index, command: reader.byteField("command") });
        continue;
      }
      const [atMs, revision] = [reader.uint64("time"), reader.uint64("revision") - 1];
      const isEmpty: boolean = index === (groups.at(-1)?.index ?? from);
      if (!isEmpty)
        groups.push({
          commands,
          index,
          atMs,
          revision: revision < 0 ? undefined : revision,
          isLate,
        });
      [commands, isLate] = [[], isEmpty];
    }
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    corrupt(shown, `cannot be read: ${error.message}`);
  }
  if (commands.length > 0 || index !== to)
    corrupt(shown, `ends at entry ${index} instead of ${to}`);
  return groups;
}
