import { afterAll } from "vitest";
import { EngineError } from "../../src/base/errors.ts";
import type { EngineClient, TxnStep } from "../../src/client/index.ts";
import { EmbeddedEngine } from "../../src/index.ts";

export interface TestEngine {
  readonly client: EngineClient;
  /** Acts like a client of a 0.2.0 cluster, which rejects `expiresAt`. */
  readonly oldClient: EngineClient;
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
    oldClient: withoutExpiresAt(engine.client()),
    async keys(prefix) {
      const { entries } = await client.range({ prefix });
      return entries.map(({ key }) => new TextDecoder().decode(key).slice(prefix.length));
    },
    newPrefix: () => `test-${++prefixes}/`,
  };
}

function withoutExpiresAt(client: EngineClient): EngineClient {
  const check = (options: object = {}): void => {
    if ("expiresAt" in options) throw new EngineError("VERSION_MISMATCH", "unknown field");
  };
  const put: EngineClient["put"] = async (key, value, options) => {
    check(options);
    return await client.put(key, value, options);
  };
  const txn: EngineClient["txn"] = () => {
    const real = client.txn();
    const then = real.then.bind(real) as (...steps: TxnStep[]) => unknown;
    return Object.assign(real, {
      // biome-ignore lint/suspicious/noThenProperty: `then` is the transaction's success branch
      then: (...steps: TxnStep[]) => {
        for (const step of steps) check(step);
        return then(...steps);
      },
    });
  };
  const replaced = new Map<unknown, unknown>(Object.entries({ put, txn }));
  return new Proxy(client, {
    get: (target, name) => {
      const value: unknown = Reflect.get(target, name);
      return replaced.get(name) ?? (typeof value === "function" ? value.bind(target) : value);
    },
  });
}
