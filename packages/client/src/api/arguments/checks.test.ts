import { getMaxListeners, once, setMaxListeners } from "node:events";
import { describe, expect, it } from "vitest";
import type { CallOptions } from "../client-types.js";
import { CALL_CHECKS } from "../client-types.js";
import { isArray, isBoolean, isFunction, isNumber, isOneOf, isSecret } from "./checks.js";
import { declareCall, declareOptions } from "./declare-call.js";
import { nearest } from "./nearest.js";

interface Options extends CallOptions {
  readonly ttlMs?: number;
  readonly keepAlive?: boolean;
}

const fields = { ...CALL_CHECKS, ttlMs: isNumber, keepAlive: isBoolean };

/** The next warning of this process, after `act`. */
async function warningOf(act: () => void): Promise<Error> {
  const warned = once(process, "warning");
  act();
  const [warning] = (await warned) as [Error];
  return warning;
}

describe("a signal", () => {
  const check = declareOptions<Options>("buy", fields);

  it("may end more than ten calls without a warning of a leak", () => {
    const { signal } = new AbortController();
    check({ signal });
    expect(getMaxListeners(signal)).toBe(Number.POSITIVE_INFINITY);
  });

  it("keeps a limit that its owner has set", () => {
    const { signal } = new AbortController();
    setMaxListeners(3, signal);
    check({ signal });
    expect(getMaxListeners(signal)).toBe(3);
    setMaxListeners(0, signal);
    expect(() => check({ signal })).not.toThrow();
  });
});

describe("declareOptions", () => {
  it.each<{ name: string; given: unknown; said: string }>([
    { name: "digits", given: { ttlMs: "10" }, said: 'buy: ttlMs must be a number, got "10"' },
    {
      name: "text for a choice of two",
      given: { keepAlive: "false" },
      said: 'buy: keepAlive must be true or false, got "false"',
    },
    {
      name: "a controller for its signal",
      given: { signal: new AbortController() },
      said: "buy: signal must be an AbortSignal, got an AbortController",
    },
  ])("refuses $name, and says what was expected", ({ given, said }) => {
    const check = declareOptions<Options>("buy", fields);
    expect(() => check(given as Options)).toThrow(
      expect.objectContaining({ code: "INVALID_REQUEST", message: said, outcome: "rejected" }),
    );
  });

  it("takes what is left out, in every way in which it can be", () => {
    const check = declareOptions<Options>("buy", fields);
    for (const given of [undefined, null, {}, { ttlMs: undefined, signal: null }]) {
      expect(() => check(given as Options)).not.toThrow();
    }
  });

  it("does not compile without a check for each option of the type", () => {
    // @ts-expect-error: there is none for keepAlive
    const check = declareOptions<Options>("buy", { ...CALL_CHECKS, ttlMs: isNumber });
    expect(check).toBeTypeOf("function");
  });

  it("warns of an option that it does not know, once, and names the one that was meant", async () => {
    const check = declareOptions<Options>("sell", fields);
    const given = { ttl: 10, ttlMs: 5 } as Options;
    expect(await warningOf(() => check(given))).toMatchObject({
      name: "EngineWarning",
      code: "UNKNOWN_OPTION",
      message: 'sell has no option "ttl", which is ignored; did you mean ttlMs?',
    });
    const next = await warningOf(() => {
      check(given);
      check({ colour: "red" } as Options);
      check({ valueOf: "red" } as Options);
    });
    expect(next.message).toBe(
      'sell has no option "colour", which is ignored; there are signal, timeoutMs, ttlMs, keepAlive',
    );
  });

  it("lets `map` hand over a position in the place of options", async () => {
    const check = declareOptions<Options>("lend", fields);
    const { message } = await warningOf(() => check(3 as unknown as Options));
    expect(message).toBe("lend: options must be an object; 3 is ignored");
  });
});

describe("declareCall", () => {
  it("refuses the first argument that cannot be meant, and shows no secret", () => {
    const check = declareCall("buy", {
      keys: isArray,
      right: isOneOf("read", "write"),
      password: isSecret,
      work: isFunction,
    });
    const good = { keys: [], right: "read", password: "p", work: () => 1 };
    expect(() => check(good)).not.toThrow();
    const said = (wrong: object): string => {
      try {
        check({ ...good, ...wrong });
        return "taken";
      } catch (error) {
        return (error as Error).message;
      }
    };
    expect(said({ keys: "a" })).toBe('buy: keys must be an array, got "a"');
    expect(said({ right: "own", work: 1 })).toBe(
      'buy: right must be one of "read", "write", got "own"',
    );
    expect(said({ password: 4711 })).toBe("buy: password must be a string, got a number");
    expect(said({ work: undefined })).toBe("buy: work must be a function, got undefined");
  });
});

describe("nearest", () => {
  it("finds the name with the fewest wrong letters, and none for another word", () => {
    expect(nearest("timeoutMS", ["signal", "timeoutMs"])).toBe("timeoutMs");
    expect(nearest("colour", ["signal", "timeoutMs"])).toBeUndefined();
  });
});
