// @group processes
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { readyEngine, temporaryDirectory } from "./engine-in.ts";

// This test runs the build output, so build first.
const program = join(import.meta.dirname, "../../tools/faults/awaited-calls-main.mjs");

it.each([
  { name: "an engine", kind: "embedded", place: () => join(temporaryDirectory(), "data") },
  { name: "a threaded engine", kind: "threaded", place: () => join(temporaryDirectory(), "data") },
  {
    name: "a client",
    kind: "remote",
    place: async () => (await readyEngine({ listen: "127.0.0.1:0" })).address ?? "",
  },
])("$name keeps the process alive only while a call is pending", async ({ kind, place }) => {
  // Stay below the 30 s idle timeout, which would close the connection and hide a leak.
  const options = { timeout: 28_000 };
  const args = [program, kind, await place()];
  const { stdout } = await promisify(execFile)(process.execPath, args, options);
  const { done, ...rest } = JSON.parse(stdout);
  expect(rest).toEqual({ waitsFor: "", unlisted: [] });
  expect(done).toBeGreaterThan(60);
});
