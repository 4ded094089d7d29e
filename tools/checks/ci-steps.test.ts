import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { seed } from "./seed.ts";

const ci = join(import.meta.dirname, "../../.ci");

/** Runs a plan whose steps are shell commands, and returns the lines of its summary. */
function runPlan(settings: string, plan: string) {
  const cwd = mkdtempSync(join(tmpdir(), "d-engine-ci-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const script = `set -euo pipefail; is_release=false is_list=false from= only= ${settings}
    source "$0/steps.sh"; plan() { ${plan}; }; run_plan plan`;
  const run = spawnSync("bash", ["-c", script, ci], { cwd, encoding: "utf8" });
  return { ...run, steps: run.stdout.match(/(?<=^ {3})\w+: \w+(?= \()/gm) ?? [] };
}

describe.skipIf(process.platform === "win32")(".ci/run (needs bash)", () => {
  const plan = "always build true; step a true; step b false; step c true";

  it.each([
    ["stops at a failure", "", 1, ["passed: a", "FAILED: b"]],
    ["continues for a release", "is_release=true", 1, ["passed: a", "FAILED: b", "passed: c"]],
    ["starts from a step", "is_release=true from=b", 1, ["FAILED: b", "passed: c"]],
    ["runs only the named steps", "only='a c'", 0, ["passed: a", "passed: c"]],
  ])("%s", (_, settings, status, steps) => {
    expect(runPlan(settings, plan)).toMatchObject({ status, steps: ["passed: build", ...steps] });
  });

  it("refuses an unknown step before it runs anything", () => {
    const stderr = 'this run has no step "d"; choose from: a b c\n';
    expect(runPlan("from=d", plan)).toMatchObject({ status: 2, stdout: "", stderr });
  });

  it("ends a release run if the build fails", () => {
    const run = runPlan("is_release=true", "always build false; step a true");
    expect(run).toMatchObject({ status: 1, steps: ["FAILED: build"] });
  });

  it("reports a failure in the background, and the reason for a skip", () => {
    const steps = "start_early b false; step a skip_step 'needs go'; step b await b";
    const run = runPlan("is_release=true", steps);
    expect(run).toMatchObject({ status: 1, steps: ["skipped: a", "FAILED: b"] });
    expect(run.stdout).toContain("== skipped or left out\n   a: needs go\n");
  });

  it("runs the same steps with every seed, and all of them before a release too", () => {
    const list = (SEED: string, ...args: string[]) => {
      const options = { env: { ...process.env, SEED }, encoding: "utf8" } as const;
      return spawnSync("bash", [join(ci, "run"), "--list", ...args], options).stdout.split("\n");
    };
    const ordinary = list("0");
    expect(ordinary).toEqual(expect.arrayContaining(["test", "processes", "interop", "long"]));
    expect(list(String(seed))).toEqual(ordinary);
    expect(list("0", "--release")).toEqual(expect.arrayContaining(ordinary));
  });
});
