import { expect, it, vi } from "vitest";
import { readJson } from "./read-json.ts";

const requestOf = (body: string) => [Buffer.from(body)];

it.each([
  ["many values", `{"a":[${Array(100_000).fill("{}")}]}`, "64 JSON values"],
  ["deep nesting", "[".repeat(100_000), "64 JSON values"],
  ["a long number", "9".repeat(100_000), "128 digits"],
])("rejects a request body with %s without parsing it", async (_, body, message) => {
  using parse = vi.spyOn(JSON, "parse");
  await expect(readJson(requestOf(body))).rejects.toThrow(message);
  expect(parse).not.toHaveBeenCalledWith(body);
});

it("ignores JSON punctuation inside strings", async () => {
  const fields = { password: '\\"{[,'.repeat(100) };
  expect(await readJson(requestOf(JSON.stringify(fields)))).toEqual(fields);
});
