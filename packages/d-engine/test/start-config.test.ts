import { expect, it } from "vitest";
import { EmbeddedEngine } from "../src/embedded-engine.js";
import { SharedEngine } from "../src/shared/shared-engine.js";
import { StandaloneEngine } from "../src/standalone-engine.js";
import { ThreadedEngine } from "../src/thread/threaded-engine.js";

const engines = { SharedEngine, EmbeddedEngine, StandaloneEngine, ThreadedEngine };

it.each(Object.entries(engines))("%s.start rejects a missing dataDir", async (_, engine) => {
  const start = engine.start.bind(engine) as (config?: unknown) => Promise<unknown>;
  const configs = [undefined, null, {}, { dataDir: 5 }, ""];
  for (const config of configs) {
    await expect(start(config)).rejects.toMatchObject({
      code: "INVALID_REQUEST",
      message: expect.stringContaining("dataDir must be the path of a directory"),
    });
  }
});

it("suggests the intended name for a misspelled setting, and quotes a number given as a string", async () => {
  const config = { dataDir: "never-made", nodeId: "1", electionTimeout: 5 };
  await expect(EmbeddedEngine.start(config as never)).rejects.toThrow(
    'electionTimeout is not a setting, did you mean electionTimeoutMs?; nodeId must be an integer from 1 to 2^32 - 1, got "1"',
  );
});

it.each([
  ["SharedEngine", SharedEngine],
  ["EmbeddedEngine", EmbeddedEngine],
  ["ThreadedEngine", ThreadedEngine],
])("%s.start accepts settings as a second argument", async (_, engine) => {
  const start = engine.start.bind(engine) as (...given: unknown[]) => Promise<unknown>;
  await expect(start("never-made", { electionTimeoutMs: -1 })).rejects.toThrow("electionTimeoutMs");
});

it("points out a misspelled dataDir option", async () => {
  await expect(SharedEngine.start({ datadir: "./data" } as never)).rejects.toThrow(
    "got only datadir",
  );
});
