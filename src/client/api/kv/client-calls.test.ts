import { expect, it } from "vitest";
import { CLIENT_CALLS } from "./client-calls.ts";

it.each([
  { options: { consistency: "strong" }, field: "consistency" },
  { options: { consistency: "eventual", timeoutMs: "5" }, field: "timeoutMs" },
])("rejects a get with an invalid $field", ({ options, field }) => {
  expect(() => CLIENT_CALLS.get(options as never)).toThrow(`get: ${field} must be`);
});
