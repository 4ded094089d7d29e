import { expect, it } from "vitest";
import { CLIENT_CALLS } from "./client-calls.js";

it.each([
  { options: { consistency: "strong" }, field: "consistency" },
  { options: { consistency: "eventual", timeoutMs: "5" }, field: "timeoutMs" },
])("refuses a get with a wrong $field", ({ options, field }) => {
  expect(() => CLIENT_CALLS.get(options as never)).toThrow(`get: ${field} must be`);
});
