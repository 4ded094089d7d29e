import { EngineError } from "../base/errors.ts";
import { type FileFormat, parseUserFile, readUserFile } from "../platform/user-files/user-file.ts";
import { userText } from "../platform/user-files/user-text.ts";
import type { CliIo } from "./cli-io.ts";

/** Far above any node's request size limit. It only stops a stray pipe from exhausting memory. */
const inputBytesMax = 64 * 1024 * 1024;

/** @throws EngineError `INVALID_REQUEST` if the input exceeds `inputBytesMax` */
export async function readStdin(io: CliIo): Promise<Uint8Array> {
  const bytes = await io.readStdin(inputBytesMax);
  if (bytes.length <= inputBytesMax) return bytes;
  throw new EngineError("INVALID_REQUEST", `standard input exceeds ${inputBytesMax} bytes`);
}

const binaryFile: FileFormat<Uint8Array> = {
  what: "a file",
  // The highest `valueBytesMax` that a node accepts.
  bytesMax: 2 ** 30,
  parse: (bytes) => bytes,
};
const textFile: FileFormat<string> = {
  what: "a text file",
  // V8 cannot make a string of 512 MiB.
  bytesMax: 500 * 1024 * 1024,
  parse: userText,
};

/** @throws EngineError `INVALID_REQUEST` if the file cannot be read */
export function readInputFile(file: string): Promise<Uint8Array> {
  return readUserFile(file, binaryFile);
}

/**
 * Reads text from a file, or from stdin for `-`. `what` names the input in error messages.
 *
 * @throws EngineError `INVALID_REQUEST` if the input is unreadable or not text
 */
export async function readInputText(file: string, what: string, io: CliIo): Promise<string> {
  if (file === "-") return parseUserFile(await readStdin(io), textFile, what);
  return await readUserFile(file, textFile, `${what} ${file}`);
}
