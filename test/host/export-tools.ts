import { Writable } from "node:stream";
import { onTestFinished } from "vitest";
import type { EngineClient } from "../../src/client/index.ts";
import { EmbeddedEngine, type ExportOptions, exportKeys } from "../../src/index.ts";

/** Starts an engine that is closed after the test. */
export async function memoryEngine(
  config?: Parameters<typeof EmbeddedEngine.startInMemory>[0],
): Promise<EmbeddedEngine> {
  const engine = await EmbeddedEngine.startInMemory(config);
  onTestFinished(() => engine.close());
  return engine;
}

/** Returns the lines of an export, each with its line break. */
export async function exportedLines(
  source: Parameters<typeof exportKeys>[0],
  options?: ExportOptions,
): Promise<string[]> {
  const chunks: Buffer[] = [];
  const output = new Writable({
    write(chunk, _encoding, done) {
      chunks.push(chunk);
      done();
    },
  });
  await exportKeys(source, output, options);
  return Buffer.concat(chunks)
    .toString()
    .split(/(?<=\n)/);
}

/** Returns the keys and values of a store, with one character per byte. */
export async function contentsOf(client: EngineClient, prefix = ""): Promise<Map<string, string>> {
  const textOf = (bytes: Uint8Array) => Buffer.from(bytes).toString("latin1");
  const { entries } = await client.scanPrefix(prefix);
  return new Map(entries.map(({ key, value }) => [textOf(key), textOf(value)]));
}

export function lineOf(fields: object): string {
  return `${JSON.stringify(fields)}\n`;
}
