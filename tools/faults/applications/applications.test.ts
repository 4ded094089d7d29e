// @group long
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { isWindows, skipAllIf } from "../../checks/platforms/skips.ts";
import { seed } from "../../checks/seed.ts";
import { ROOT } from "../../harness/index.ts";
import { drawPlan, machinesOf } from "./plan.ts";
import { LIB } from "./stage.ts";

skipAllIf(isWindows, "the simulated machine has Unix paths");

function simulate(...args: readonly (string | number)[]) {
  const main = join(import.meta.dirname, "main.ts");
  const options = { encoding: "utf8", maxBuffer: 2 ** 26 } as const;
  const { stdout } = spawnSync(process.execPath, [main, "--json", ...args.map(String)], options);
  return JSON.parse(stdout);
}

/** Returns a copy of the build in which `find` is replaced. */
function libWith(find: string, replace: string): string {
  const root = mkdtempSync(join(tmpdir(), "d-engine-planted-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  cpSync(LIB, join(root, "lib"), { recursive: true });
  cpSync(join(ROOT, "package.json"), join(root, "package.json"));
  const names = readdirSync(root, { recursive: true, encoding: "utf8" });
  const paths = names.filter((name) => name.endsWith(".cjs")).map((name) => join(root, name));
  const found = paths.filter((path) => readFileSync(path, "utf8").includes(find));
  expect(found).toHaveLength(1);
  writeFileSync(found[0]!, readFileSync(found[0]!, "utf8").replace(find, replace));
  return join(root, "lib");
}

it("repeats a seed exactly: alone, after others, and with separate modules for each thread", () => {
  const last = seed + 3;
  const runs = [
    simulate("--seed", seed, "--seeds", 4, "--jobs", 1),
    simulate("--seed", last, "--trace"),
    simulate("--seed", last, "--trace", "--isolated"),
  ];
  expect(new Set(runs.map(({ lastHash }) => lastHash)).size).toBe(1);
});

it("keeps a worker whose session has expired while it was registering", () => {
  expect(simulate("--seed", 512_069, "--trace").seedsBreaking).toEqual({});
});

it("gives an addition a definite result after its own process has blocked through a takeover", () => {
  expect(simulate("--seed", 515_844, "--trace").seedsBreaking).toEqual({});
});

it("lets no lock fail because its process has canceled a later write", () => {
  expect(simulate("--seed", 1_190, "--trace").seedsBreaking).toEqual({});
});

it("lets a closing leader try again if its successor restarts", () => {
  expect(simulate("--seed", 1_460, "--trace").seedsBreaking).toEqual({});
});

it.each([
  {
    rule: "neighbor",
    bug: ["this.pausedUntilMs = nowMs;", ""],
    meets: (action) =>
      action.kind === "block" && action.target === "host" && action.durationMs > 9e3,
  },
  {
    rule: "turns",
    bug: ["if (waiter?.hasTurn) return false;", "return false;"],
    meets: (action) => action.subject === "record",
  },
])("finds a planted bug that breaks $rule", ({ rule, bug, meets }) => {
  const lib = libWith(...bug);
  const seeds = Array.from({ length: 500 }, (_, at) => at).filter((one) => machinesOf(one) === 1);
  const promising = seeds.filter((one) => drawPlan(one).events.some(({ action }) => meets(action)));
  const finds = (one) => rule in simulate("--seed", one, "--trace", "--lib", lib).seedsBreaking;
  expect(promising.slice(0, 10).some(finds)).toBe(true);
});
