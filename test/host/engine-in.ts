import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { EmbeddedEngine, type EngineConfig } from "../../src/host/embedded-engine.ts";

/** Creates a directory that is removed after the test. */
export function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), "d-engine-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

/** Starts a small engine that is closed automatically after the test. */
export async function engineIn(
  dataDir: string,
  config: Partial<EngineConfig> = {},
): Promise<EmbeddedEngine> {
  const engine = await EmbeddedEngine.start({ segmentBytes: 4 * 1024 * 1024, ...config, dataDir });
  onTestFinished(() => engine.close());
  return engine;
}

/** Starts a small engine in a temporary directory and waits until it accepts writes. */
export async function readyEngine(config: Partial<EngineConfig> = {}): Promise<EmbeddedEngine> {
  const engine = await engineIn(temporaryDirectory(), config);
  await engine.waitReady({ timeoutMs: 10_000 });
  return engine;
}
