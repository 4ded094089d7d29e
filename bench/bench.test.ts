// @group long
import { spawnSync } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { reportSkipped } from "../tools/checks/interop/foreign-client.ts";
import { readBenchResult, type ScenarioResult } from "./bench-result.ts";
import { missingFor, TRAITS } from "./jobs/subjects.ts";
import type { FigureName } from "./judge/figures.ts";
import { QUEUES } from "./queues/queues.ts";

const root = join(import.meta.dirname, "..");
const main = join(root, "bench", "main.ts");

/** Runs scenarios with `--quick`, checks that they clean up, and returns their results. */
function runQuickly(...args: string[]) {
  mkdirSync(join(root, ".tmp"), { recursive: true });
  const folder = mkdtempSync(join(root, ".tmp", "bench-"));
  try {
    const [dir, json] = [join(folder, "data"), join(folder, "result.json")];
    const { status, stderr } = spawnSync(
      process.execPath,
      [main, ...args, "--quick", "--dir", dir, "--json", json],
      { cwd: root, encoding: "utf8", timeout: 280_000 },
    );
    expect({ status, stderr: status === 0 ? "" : stderr }).toEqual({ status: 0, stderr: "" });
    expect(readdirSync(dir)).toEqual([]);
    return readBenchResult(json).scenarios;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Lists the loads and subjects for which `figure` is above 0. */
function measured(scenario: ScenarioResult | undefined, figure: FigureName): string[] {
  return (scenario?.measurements ?? [])
    .filter(({ repetitions }) => (repetitions[0]?.[figure] ?? 0) > 0)
    .map(({ what, subject }) => `${what}: ${subject}`);
}

it("npm run bench with --quick measures a cluster and a growing store", () => {
  const { callers, growth } = runQuickly("callers", "growth");
  expect(measured(callers, "perSecond")).toEqual([
    "put, 1 caller: client",
    "linearizable read, 1 caller: client",
  ]);
  expect(measured(growth, "perSecond")).toHaveLength(2);
}, 300_000);

it("npm run bench with --quick compares puts, jobs and the import with a baseline", () => {
  const scenarios = runQuickly("size-cached", "import-time", "--baseline", root);
  const both = (what: string) => [`${what}: baseline`, `${what}: this build`];
  expect(measured(scenarios["size-cached"], "perSecond")).toEqual(
    expect.arrayContaining(["host: put, 50 callers", "guest: job, 50 callers"].flatMap(both)),
  );
  expect(measured(scenarios["import-time"], "ms")).toEqual(
    ["d-engine", "d-engine/jobs"].flatMap(both),
  );
}, 300_000);

it("npm run bench -- queues with --quick measures every installed subject, and cleans up", () => {
  // Postgres may run as another user, who cannot reach the checkout.
  const folder = mkdtempSync(join(tmpdir(), "bench-"));
  chmodSync(folder, 0o755);
  try {
    const [dir, json] = [join(folder, "data"), join(folder, "result.json")];
    const subjects = QUEUES.subjects.filter((subject) => {
      const missing = missingFor(subject).join(" and ");
      if (missing !== "") reportSkipped(`${subject} in the benchmark`, `needs ${missing}`);
      return missing === "";
    });
    const options = subjects.map((subject) => TRAITS[subject].option).join(",");
    const args = [main, "queues", "throughput", "--quick", "--shapes", "1x4"];
    const { status, stderr } = spawnSync(
      process.execPath,
      [...args, "--subjects", options, "--dir", dir, "--json", json],
      { cwd: root, encoding: "utf8", timeout: 280_000 },
    );
    expect({ status, stderr: status === 0 ? "" : stderr }).toEqual({ status: 0, stderr: "" });
    const { queues, isQuick } = readBenchResult(json);
    const figures = subjects.map(() => expect.stringMatching(/^[1-9]/));
    expect(queues?.table.rows.map((cells) => cells.slice(1, -1))).toEqual([figures]);
    expect(isQuick).toBe(true);
    expect(readdirSync(dir)).toEqual([]);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}, 300_000);

it("npm run bench -- size-start with --quick measures the start of each size", ({ skip }) => {
  skip(process.platform !== "linux", "needs /proc");
  expect(measured(runQuickly("size-start")["size-start"], "startMs")).toHaveLength(3);
}, 300_000);
