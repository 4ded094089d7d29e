import * as v from "valibot";
import { afterAll, beforeAll, describe, expect, expectTypeOf, it } from "vitest";
import { z } from "zod";
import {
  discover,
  map,
  once,
  records,
  register,
  type Validator,
} from "../../src/coordination/index.ts";
import { EmbeddedEngine, type EngineClient } from "../../src/index.ts";

let engine: EmbeddedEngine;
let client: EngineClient;
beforeAll(async () => {
  engine = await EmbeddedEngine.startInMemory();
  client = engine.client();
});
afterAll(() => engine.close());

function parse(value: unknown): number {
  if (typeof value === "number") return value;
  throw new TypeError("expected a number");
}

/** Like a schema of ArkType: a function that returns its errors. */
const callable = Object.assign((value: unknown) => value as number | Error, {
  "~standard": v.number()["~standard"],
});

const validators: Record<string, Validator<number>> = {
  "a function": parse,
  "an object with parse": { parse },
  zod: z.number(),
  valibot: v.number(),
  "a callable schema": callable,
};
const cases = Object.keys(validators).flatMap((kind) => [
  { kind, option: "schema" },
  { kind, option: "check" },
]);

describe.each(cases)("$kind as $option", ({ kind, option }) => {
  const options = { [option]: validators[kind] };
  const name = `${kind} ${option}`;

  it("validates records", async () => {
    const numbers = records<number>(client, `records/${name}/`, options);
    await numbers.put("a", 1);
    await expect(numbers.put("a", "2" as never)).rejects.toThrow(/fit the schema: .*number/);
    expect(await numbers.get("a")).toBe(1);
  });

  it("validates a map, discovered services and the result of once", async () => {
    await using numbers = map<number>(client, `map/${name}/`, options);
    await numbers.set("a", 1);
    await expect(numbers.set("a", "2" as never)).rejects.toThrow(/invalid value.*number/s);
    expect(numbers.get("a")).toBe(1);

    await using _instance = await register(client, name, "a", "2");
    await using services = discover(client, name, options);
    await services.ready();
    expect([...services.invalid.keys()]).toEqual(["a"]);

    await expect(once(client, name, () => "2", options)).rejects.toThrow("number");
  });
});

it.each([
  (options: object) => records(client, "r/", options),
  (options: object) => map(client, "m/", options),
  (options: object) => discover(client, "s", options),
  (options: object) => once(client, "o", () => 1, options),
])("refuses both options at once, and a value that validates nothing (%#)", async (call) => {
  const attempt = async (options: object) => await call(options);
  await expect(attempt({ schema: parse, check: parse })).rejects.toThrow("pass only one of them");
  await expect(attempt({ check: {} })).rejects.toThrow("check must be a Standard Schema, a func");
});

it("supports asynchronous validation in records, and refuses it elsewhere", async () => {
  const numbers = records(client, "async/", { check: async (one) => parse(one) });
  expect(await numbers.update("a", () => 1)).toBe(1);
  await expect(numbers.put("a", "2" as never)).rejects.toThrow("schema: expected a number");
  const schema = v.pipeAsync(v.number());
  await expect(once(client, "async", () => 1, { schema })).rejects.toThrow("is asynchronous");
});

it("infers the type of the values from every kind of validator", () => {
  type Read = (key: string) => Promise<number | undefined>;
  expectTypeOf(records(client, "t/", { check: parse }).get).toExtend<Read>();
  expectTypeOf(records(client, "t/", { schema: { parse } }).get).toExtend<Read>();
  expectTypeOf(records(client, "t/", { check: v.number() }).get).toExtend<Read>();
  expectTypeOf(records(client, "t/", { schema: callable }).get).toExtend<Read>();
  expectTypeOf(records(client, "t/", { check: parse }).put)
    .parameter(1)
    .toEqualTypeOf<number>();
});
