import { afterAll } from "vitest";
import type { EngineClient } from "../../src/client/index.ts";
import { EmbeddedEngine } from "../../src/index.ts";

export interface TestEngine {
  readonly client: EngineClient;
  /** Returns the keys under a prefix, with the prefix stripped. */
  keys(prefix: string): Promise<string[]>;
  /** Returns a prefix that does not overlap with any other from this function. */
  newPrefix(): string;
}

/** Starts an in-memory engine that closes after the tests of the calling file. */
export async function testEngine(): Promise<TestEngine> {
  const engine = await EmbeddedEngine.startInMemory();
  afterAll(() => engine.close());
  const client = engine.client();
  let prefixes = 0;
  return {
    client,
    async keys(prefix) {
      const { entries } = await client.range({ prefix });
      return entries.map(({ key }) => new TextDecoder().decode(key).slice(prefix.length));
    },
    newPrefix: () => `test-${++prefixes}/`,
  };
}
