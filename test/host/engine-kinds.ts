import { onTestFinished } from "vitest";
import { EmbeddedEngine, type EngineConfig } from "../../src/host/embedded-engine.ts";
import type { Engine } from "../../src/host/engine.ts";
import { SharedEngine } from "../../src/host/shared/shared-engine.ts";
import { ThreadedEngine } from "../../src/host/thread/threaded-engine.ts";
import { engineIn, temporaryDirectory } from "./engine-in.ts";

type Settings = Omit<EngineConfig, "dataDir">;

const starts: Record<string, (dataDir: string, settings: Settings) => Promise<Engine>> = {
  EmbeddedEngine: (dataDir, settings) => EmbeddedEngine.start(dataDir, settings),
  "EmbeddedEngine in memory": (_, settings) => EmbeddedEngine.startInMemory(settings),
  ThreadedEngine: (dataDir, settings) => ThreadedEngine.start(dataDir, settings),
  "SharedEngine as the host": (dataDir, settings) => SharedEngine.start(dataDir, settings),
  "SharedEngine as a guest": async (dataDir, settings) => {
    await engineIn(dataDir, settings);
    return await SharedEngine.start(dataDir, settings);
  },
};

/** Every way to get an `Engine`. Each engine is closed after its test. */
export const engineKinds = Object.entries(starts).map(([name, start]) => ({
  name,
  start: async (settings: Settings = {}): Promise<Engine> => {
    const engine = await start(temporaryDirectory(), {
      segmentBytes: 4 * 1024 * 1024,
      ...settings,
    });
    onTestFinished(() => engine.close());
    return engine;
  },
}));
