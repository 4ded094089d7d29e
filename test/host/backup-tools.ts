import { expect } from "vitest";
import type { CliIo } from "../../src/cli/cli-io.ts";
import { runCli } from "../../src/cli/run-cli.ts";
import { EmbeddedEngine } from "../../src/index.ts";
import { capture } from "./captured-io.ts";

/** Runs a command in this process, with only these variables. */
export async function command(environment: CliIo["environment"], ...args: string[]) {
  const { io, result } = capture("", environment);
  const code = await runCli(args, io);
  const { out, err } = result();
  return { code, out, err };
}

/** Restores from `source` into `dataDir`, and returns every key of the new store. */
export async function restoredKeys(
  environment: CliIo["environment"],
  source: string,
  dataDir: string,
  ...flags: string[]
): Promise<Record<string, string>> {
  const restore = ["snapshot", "restore", source, "--data-dir", dataDir, ...flags];
  const { code, err } = await command(environment, ...restore);
  expect(code, err).toBe(0);
  await using engine = await EmbeddedEngine.start(dataDir);
  const { entries } = await engine.client().scanPrefix("");
  const text = (bytes: Uint8Array) => Buffer.from(bytes).toString();
  return Object.fromEntries(entries.map(({ key, value }) => [text(key), text(value)]));
}

/** Returns a logger and the lines that it gets. */
export function keptLines() {
  const lines: string[] = [];
  const keep = (line: string): void => void lines.push(line);
  return { lines, logger: { info: keep, warn: keep, error: keep } };
}
