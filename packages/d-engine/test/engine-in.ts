import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { EmbeddedEngine, type EngineConfig } from "../src/embedded-engine.js";

/** A directory of its own for one test, removed afterwards. */
export function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), "d-engine-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

/** Starts a small engine that is closed after the test at the latest. */
export async function engineIn(
  dataDir: string,
  config: Partial<EngineConfig> = {},
): Promise<EmbeddedEngine> {
  const engine = await EmbeddedEngine.start({ segmentBytes: 4 * 1024 * 1024, ...config, dataDir });
  onTestFinished(() => engine.close());
  return engine;
}

/** The same, once it takes writes. */
export async function readyEngine(config: Partial<EngineConfig> = {}): Promise<EmbeddedEngine> {
  const engine = await engineIn(temporaryDirectory(), config);
  await engine.waitReady({ timeoutMs: 10_000 });
  return engine;
}
