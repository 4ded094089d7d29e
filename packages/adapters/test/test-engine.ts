import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { EngineClient } from "@d-engine/client";
import { EmbeddedEngine } from "../../d-engine/src/index.js";

export interface TestEngine {
  /** Usable once `start` has resolved. */
  readonly client: EngineClient;
  start(): Promise<void>;
  close(): Promise<void>;
  /** Returns the keys under a prefix, with the prefix stripped. */
  keys(prefix: string): Promise<string[]>;
}

/** Creates a single-node engine in a temporary directory that is removed on close. */
export function testEngine(): TestEngine {
  const directory = mkdtempSync(join(tmpdir(), "adapters-"));
  let engine: EmbeddedEngine | undefined;
  const running = (): EmbeddedEngine => {
    if (engine === undefined) throw new Error("the engine was not started");
    return engine;
  };
  // Test suites create their stores before the engine starts, so resolve the client lazily.
  const client = new Proxy({} as EngineClient, {
    has: (_, name) => name === "txn",
    get: (_, name) => {
      const target = running().client();
      const value: unknown = Reflect.get(target, name);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
  return {
    client,
    async start() {
      engine = await EmbeddedEngine.start(directory);
      await engine.waitReady();
    },
    async close() {
      await engine?.close();
      rmSync(directory, { recursive: true });
    },
    async keys(prefix) {
      const { entries } = await client.range({ prefix });
      return entries.map(({ key }) => new TextDecoder().decode(key).slice(prefix.length));
    },
  };
}
