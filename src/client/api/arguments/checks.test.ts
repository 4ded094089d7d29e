import { getMaxListeners, setMaxListeners } from "node:events";
import { runInNewContext } from "node:vm";
import { describe, expect, it } from "vitest";
import { nearest } from "../../../base/nearest.ts";
import { CALL_CHECKS, type CallOptions } from "../client-types.ts";
import { isArray, isBoolean, isFunction, isNumber, isOneOf, isSecret } from "./checks.ts";
import { declareCall, declareOptions } from "./declare-call.ts";
import { checkNoOptions } from "./no-options.ts";

interface Options extends CallOptions {
  readonly ttlMs?: number;
  readonly keepAlive?: boolean;
}

const fields = { ...CALL_CHECKS, ttlMs: isNumber, keepAlive: isBoolean };

describe("an abort signal", () => {
  const check = declareOptions<Options>("buy", fields);

  it("can be shared by more than ten calls without a listener leak warning", () => {
    const { signal } = new AbortController();
    check({ signal });
    // Later versions of Node.js have no limit to begin with, and report that as 0.
    expect(getMaxListeners(signal)).toBeOneOf([Number.POSITIVE_INFINITY, 0]);
  });

  it("keeps the listener limit that the caller set on it", () => {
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
      name: "a string instead of a boolean",
      given: { keepAlive: "false" },
      said: 'buy: keepAlive must be true or false, got "false"',
    },
    {
      name: "an AbortController instead of its signal",
      given: { signal: new AbortController() },
      said: "buy: signal must be an AbortSignal, got an AbortController",
    },
  ])("rejects $name and reports the expected type", ({ given, said }) => {
    const check = declareOptions<Options>("buy", fields);
    expect(() => check(given as Options)).toThrow(
      expect.objectContaining({ code: "INVALID_REQUEST", message: said, outcome: "rejected" }),
    );
  });

  it("accepts omitted, undefined and null options", () => {
    const check = declareOptions<Options>("buy", fields);
    for (const given of [undefined, null, {}, { ttlMs: undefined, signal: null }]) {
      expect(() => check(given as Options)).not.toThrow();
    }
  });

  it("fails to compile unless every option has a check", () => {
    // @ts-expect-error: keepAlive has no check
    const check = declareOptions<Options>("buy", { ...CALL_CHECKS, ttlMs: isNumber });
    expect(check).toBeTypeOf("function");
  });

  it.each<{ given: unknown; said: string }>([
    { given: { ttl: 10, ttlMs: 5 }, said: 'sell: unknown option "ttl"; did you mean ttlMs?' },
    {
      given: { valueOf: "red" },
      said: 'sell: unknown option "valueOf"; valid options are signal, timeoutMs, ttlMs, keepAlive',
    },
    { given: 60, said: "sell: options must be an object, got 60" },
  ])("refuses $given", ({ given, said }) => {
    expect(() => declareOptions<Options>("sell", fields)(given as Options)).toThrow(
      expect.objectContaining({ code: "INVALID_REQUEST", message: said, outcome: "rejected" }),
    );
  });
});

describe("checkNoOptions", () => {
  it("refuses options, even from another realm", () => {
    for (const given of [{ force: true }, runInNewContext("({ force: true })")]) {
      const said = 'close: unknown option "force"; it takes no options';
      expect(() => checkNoOptions("close", [given])).toThrow(said);
    }
  });

  it("accepts what a callback gets, and options that say nothing", () => {
    for (const given of [3, "SIGTERM", [1], new Error("lost"), {}, { force: undefined }, null])
      expect(() => checkNoOptions("close", [given])).not.toThrow();
  });
});

describe("declareCall", () => {
  it("rejects the first invalid argument without revealing secrets", () => {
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
  it("returns the closest name, or undefined if none is close", () => {
    expect(nearest("timeoutMS", ["signal", "timeoutMs"])).toBe("timeoutMs");
    expect(nearest("colour", ["signal", "timeoutMs"])).toBeUndefined();
  });
});
