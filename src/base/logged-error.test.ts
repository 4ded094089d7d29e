import { inspect } from "node:util";
import { expect, it } from "vitest";
import { EngineError, isEngineError } from "./errors.ts";
import { loggedError, loggedLine } from "./logged-error.ts";

const headers = { authorization: "Bearer secret" };
const refused = () => Object.assign(new TypeError("refused \u001b[2J"), { headers, status: 401 });
const shown = (thrown: unknown) => inspect(loggedError(thrown), { depth: null, showHidden: true });

it.each<{ name: string; thrown: unknown }>([
  { name: "an error", thrown: refused() },
  { name: "a cause", thrown: new Error("a", { cause: new Error("b", { cause: refused() }) }) },
  { name: "an aggregated error", thrown: new AggregateError([1, refused()]) },
  { name: "a suppressed error", thrown: new SuppressedError(new Error("a"), refused()) },
  { name: "an object", thrown: { name: "TypeError", message: "refused", headers, status: 401 } },
])("keeps the text and status of $name, without its request", ({ thrown }) => {
  expect(shown(thrown)).toMatch(/TypeError]?: refused.*status: 401/s);
  expect(shown(thrown)).not.toContain("secret");
  expect(shown(thrown)).not.toContain("\u001b");
});

it("shows nothing of a cause that is no error", () => {
  expect(shown(new Error("a", { cause: headers }))).not.toContain("secret");
});

it("keeps what identifies an error of the engine", () => {
  const logged = loggedError(new EngineError("DISK_FULL", "full", { outcome: "unknown" }));
  expect(isEngineError(logged, "DISK_FULL") && logged.outcome).toBe("unknown");
});

it("ends a cycle, and survives a getter that throws", () => {
  const error = new AggregateError([], "loop");
  error.errors.push(error, error);
  Object.defineProperty(error, "code", { get: () => expect.unreachable() });
  expect(shown(error).match(/\[message\]: 'loop'/g)).toHaveLength(16);
});

it("makes one line of a message", () => {
  expect(loggedLine("a\r\nb\u001b[2J\u009b")).toBe("a b\ufffd[2J\ufffd");
});
