import { createInterface } from "node:readline";
import type { Readable } from "node:stream";

/** Calls `listener` for each line of a stream. */
export function eachLine(stream: Readable, listener: (line: string) => void): void {
  createInterface({ input: stream }).on("line", listener);
}

/** Parses a line as a JSON object, or returns `undefined`. */
export function parseObject(line: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const value: unknown = JSON.parse(line);
    return typeof value === "object" && value !== null ? { ...value } : undefined;
  } catch {
    return undefined; // not JSON
  }
}
