import { readFile } from "node:fs/promises";
import { userText } from "@d-engine/client/internal";
import { EngineError } from "@d-engine/core";
import type { CliIo } from "./cli-io.js";

/** Far above any node's request size limit. It only stops a stray pipe from exhausting memory. */
const inputBytesMax = 64 * 1024 * 1024;

/** @throws EngineError `INVALID_REQUEST` if the input exceeds `inputBytesMax` */
export async function readStdin(io: CliIo): Promise<Uint8Array> {
  const bytes = await io.readStdin(inputBytesMax);
  if (bytes.length <= inputBytesMax) return bytes;
  throw new EngineError("INVALID_REQUEST", `standard input exceeds ${inputBytesMax} bytes`);
}

/** @throws EngineError `INVALID_REQUEST` if the file cannot be read */
export async function readInputFile(file: string): Promise<Uint8Array> {
  try {
    return await readFile(file);
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    throw new EngineError("INVALID_REQUEST", `cannot read ${file}: ${why}`, { cause });
  }
}

/**
 * Reads text from a file, or from stdin for `-`. `what` names the input in error messages.
 *
 * @throws EngineError `INVALID_REQUEST` if the input is unreadable or not text
 */
export async function readInputText(file: string, what: string, io: CliIo): Promise<string> {
  const bytes = file === "-" ? await readStdin(io) : await readInputFile(file);
  try {
    return userText(bytes);
  } catch (cause) {
    const where = file === "-" ? "" : ` ${file}`;
    const { message } = cause as Error;
    throw new EngineError("INVALID_REQUEST", `${what}${where} is not valid text: ${message}`, {
      cause,
    });
  }
}
