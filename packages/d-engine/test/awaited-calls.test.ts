import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { readyEngine, temporaryDirectory } from "./engine-in.js";

// What is built is run here, as a user would: build first.
const program = join(import.meta.dirname, "../../../tools/checks/awaited-calls-main.mjs");

it.each([
  { name: "an engine", kind: "embedded", place: () => join(temporaryDirectory(), "data") },
  { name: "a threaded engine", kind: "threaded", place: () => join(temporaryDirectory(), "data") },
  {
    name: "a client",
    kind: "remote",
    place: async () => (await readyEngine({ listen: "127.0.0.1:0" })).address ?? "",
  },
])(
  "every call of $name keeps the process until it is answered, and nothing else does",
  async ({ kind, place }) => {
    // An idle connection ends after half a minute, and would end the process then.
    const options = { timeout: 28_000 };
    const args = [program, kind, await place()];
    const { stdout } = await promisify(execFile)(process.execPath, args, options);
    const { done, ...rest } = JSON.parse(stdout);
    expect(rest).toEqual({ waitsFor: "", unlisted: [] });
    expect(done).toBeGreaterThan(60);
  },
);
