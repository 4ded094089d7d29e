import { isUtf8 } from "node:buffer";
import { EngineError } from "../../base/errors.ts";
import { utf16Of } from "../../platform/user-files/user-text.ts";
import { type KeyLine, LINE_BYTES_MAX, LineProblem, parseLine } from "./line-format.ts";

export type Chunks = AsyncIterable<Uint8Array | string> | Iterable<Uint8Array | string>;

export interface NumberedLine extends KeyLine {
  /** Counts from 1. */
  readonly number: number;
  /** Identifies the export that the line is part of. A hand-written file has none. */
  readonly exportId: string | undefined;
}

/** Returns the error for a line of the input called `name`. */
export function refusalOf(name: string, number: number, problem: string): EngineError {
  return new EngineError("INVALID_REQUEST", `line ${number} of ${name} ${problem}`);
}

/**
 * Yields the keys of an export or a hand-written file, and checks that an export is whole. Several
 * of either may follow each other.
 *
 * @throws EngineError `INVALID_REQUEST`
 */
export async function* readKeyLines(chunks: Chunks, name: string): AsyncGenerator<NumberedLine> {
  let [number, keys, isEmpty] = [1, 0, true];
  let exportId: string | undefined;
  try {
    for await (const text of textLines(chunks)) {
      const line = text.trim() === "" ? undefined : parseLine(text);
      isEmpty &&= line === undefined;
      if (line?.kind === "key") {
        keys += 1;
        yield { ...line, number, exportId };
      } else if (line?.kind === "start") {
        if (exportId !== undefined)
          throw new LineProblem(
            "starts an export, but the one before it is cut off; export it again",
          );
        [exportId, keys] = [line.id, 0];
      } else if (line?.kind === "end") {
        if (line.keys !== keys)
          throw new LineProblem(
            `says that the export has ${line.keys} keys, but it has ${keys}; if you have added or removed lines, correct that number`,
          );
        [exportId, keys] = [undefined, 0];
      }
      number += 1;
    }
  } catch (error) {
    throw error instanceof LineProblem ? refusalOf(name, number, error.message) : error;
  }
  // A failed export leaves an empty file or pipe.
  if (isEmpty)
    throw new EngineError(
      "INVALID_REQUEST",
      `${name} is empty; check the command that has written it`,
    );
  if (exportId === undefined) return;
  throw new EngineError(
    "INVALID_REQUEST",
    `${name} is cut off after line ${number - 1}: an export ends with {"end":true,…}; export or copy ` +
      "it again. To import only what is there, remove its first line",
  );
}

/** Yields each line without its ending and byte order mark. */
async function* textLines(chunks: Chunks): AsyncGenerator<string> {
  let parts: Buffer[] = [];
  let bytes = 0;
  const add = (part: Buffer): void => {
    parts.push(part);
    bytes += part.length;
    if (bytes > LINE_BYTES_MAX)
      throw new LineProblem(`has more than ${LINE_BYTES_MAX} bytes; write one key per line`);
  };
  const take = (): string[] => {
    const line = parts.length === 1 ? parts[0]! : Buffer.concat(parts);
    [parts, bytes] = [[], 0];
    if (!isUtf8(line) || line.includes(0))
      throw new LineProblem("is not UTF-8 text; save the file as UTF-8, or decompress it");
    return line
      .toString()
      .replace(/^\ufeff/, "")
      .replace(/\r+$/, "")
      .split("\r");
  };
  for await (const chunk of asUtf8(chunks)) {
    let from = 0;
    for (let to = chunk.indexOf(10); to >= 0; to = chunk.indexOf(10, from)) {
      add(chunk.subarray(from, to));
      for (const line of take()) yield line;
      from = to + 1;
    }
    // The source may reuse its chunk.
    if (from < chunk.length) add(Buffer.from(chunk.subarray(from)));
  }
  if (bytes > 0) yield* take();
}

/** Converts UTF-16 with a byte order mark, which Windows PowerShell 5 writes. */
async function* asUtf8(chunks: Chunks): AsyncGenerator<Buffer> {
  let start: Buffer | undefined = Buffer.alloc(0);
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  const decoded = (chunk?: Buffer): Buffer => {
    try {
      return Buffer.from(decoder!.decode(chunk, { stream: chunk !== undefined }));
    } catch {
      throw new LineProblem("or a later one is not valid UTF-16; save the file as UTF-8");
    }
  };
  for await (const given of chunks) {
    let chunk = bufferOf(given);
    if (start !== undefined) {
      chunk = start = Buffer.concat([start, chunk]);
      if (start.length < 2) continue;
      const encoding = utf16Of(start);
      decoder = encoding && new TextDecoder(encoding, { fatal: true });
      start = undefined;
    }
    yield decoder ? decoded(chunk) : chunk;
  }
  if (start !== undefined) yield start;
  if (decoder !== undefined) yield decoded();
}

function bufferOf(chunk: Uint8Array | string): Buffer {
  if (typeof chunk === "string") return Buffer.from(chunk);
  if (ArrayBuffer.isView(chunk)) return Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
  throw new EngineError(
    "INVALID_REQUEST",
    `the input of importKeys must yield text or bytes, got ${typeof chunk}; yield JSON.stringify(line) + "\\n"`,
  );
}
