import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { SlowBuilds } from "./slow-builds.ts";

let root: string;
const record = "tools/checks/slow-builds.json";

function write(path: string, text: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text);
}

const select = () => new SlowBuilds(root, { "a.test.ts": ["src"] });

/** Ends a run of `a.test.ts` whose tests have these results. */
function run(...results: string[]): void {
  const module = {
    project: { name: "long" },
    relativeModuleId: "a.test.ts",
    state: () => (results.includes("failed") ? "failed" : "passed"),
    children: { allTests: () => results.map((state) => ({ result: () => ({ state }) })) },
  };
  select().onTestRunEnd([module], []);
}

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "slow-builds-"));
  for (const path of ["a.test.ts", "src/a.ts", record]) write(path, "{}");
  vi.stubEnv("CI", undefined);
  vi.stubEnv("BEFORE_RELEASE", undefined);
  vi.spyOn(console, "log").mockReturnValue(undefined);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    vi.restoreAllMocks();
    rmSync(root, { recursive: true });
  });
});

it.each([
  { changed: "README.md", leftOut: ["a.test.ts"] },
  { changed: "a.test.ts", leftOut: [] },
  { changed: "src/a.ts", leftOut: [] },
  { changed: "src/new/b.ts", leftOut: [] },
])("leaves out $leftOut after a pass and a change to $changed", ({ changed, leftOut }) => {
  expect(select().leftOut).toEqual([]);
  run("passed");
  write(changed, "changed");
  expect(select().leftOut).toEqual(leftOut);
});

it.each(["failed", "skipped"])("keeps running a file in which a test has %s", (result) => {
  run("passed", result);
  expect(select().leftOut).toEqual([]);
});

it("leaves out nothing before a release", () => {
  run("passed");
  vi.stubEnv("BEFORE_RELEASE", "true");
  expect(select().leftOut).toEqual([]);
});

it("writes nothing in CI", () => {
  vi.stubEnv("CI", "true");
  run("passed");
  expect(readFileSync(join(root, record), "utf8")).toBe("{}");
});
