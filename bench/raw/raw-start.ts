/**
 * The baseline for startup time: reads and checksums every file under a folder, and loads the bytes
 * into a map. No ordering, history or decoding.
 *
 * Usage: raw-start.js FOLDER KEYS; prints figures as JSON.
 */
import { closeSync, openSync, readdirSync, readSync, statSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import type { Figures } from "../judge/figures.js";

const pieceBytes = 1024 * 1024;
/** Matches the size of the buffers in which the log returns values. */
const memoryBytes = 64 * 1024;

function holdAll(folder: string, keys: number): Figures {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
  const total = files.reduce((sum, file) => sum + statSync(file).size, 0);
  const valueBytes = Math.min(memoryBytes, Math.ceil(total / keys));
  const cpuBefore = process.cpuUsage();
  const startedMs = performance.now();
  const held = new Map<string, { memory: ArrayBufferLike; from: number }>();
  const piece = new Uint8Array(pieceBytes);
  let memory = new Uint8Array(memoryBytes);
  let at = 0;
  for (const path of files) {
    const file = openSync(path, "r");
    for (let read = readSync(file, piece); read > 0; read = readSync(file, piece)) {
      crc32(piece.subarray(0, read));
      for (let from = 0; from < read; from += valueBytes) {
        if (at + valueBytes > memoryBytes) {
          memory = new Uint8Array(memoryBytes);
          at = 0;
        }
        memory.set(piece.subarray(from, Math.min(read, from + valueBytes)), at);
        held.set(held.size.toString(36), { memory: memory.buffer, from: at });
        at += valueBytes;
      }
    }
    closeSync(file);
  }
  const { user, system } = process.cpuUsage(cpuBefore);
  const ms = performance.now() - startedMs;
  return { ms, cpuMs: (user + system) / 1000, mebibytes: total / 2 ** 20 };
}

const [folder, keys] = process.argv.slice(2);
if (folder === undefined || keys === undefined)
  throw new RangeError("usage: raw-start FOLDER KEYS");
console.log(JSON.stringify(holdAll(folder, Number(keys))));
