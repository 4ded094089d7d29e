import { spawnSync } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { reportSkipped } from "../tools/checks/interop/foreign-client.ts";
import { readBenchResult } from "./bench-result.ts";
import { missingFor, TRAITS } from "./jobs/subjects.ts";
import { judge } from "./judge/judge.ts";
import { SIZE_TARGETS } from "./judge/size-targets.ts";
import { QUEUES } from "./queues/queues.ts";

const root = join(import.meta.dirname, "..");
/** `npm run test:long` builds it. */
const main = join(root, "bench", "dist", "main.js");

it("npm run bench with --quick runs the single-node, events and shared scenarios, and cleans up", () => {
  mkdirSync(join(root, ".tmp"), { recursive: true });
  const folder = mkdtempSync(join(root, ".tmp", "bench-"));
  try {
    const [dir, json] = [join(folder, "data"), join(folder, "result.json")];
    const args = [main, "single-node", "events", "shared", "--quick"];
    const { status, stderr } = spawnSync(
      process.execPath,
      [...args, "--dir", dir, "--json", json],
      {
        cwd: root,
        encoding: "utf8",
        timeout: 280_000,
      },
    );
    expect({ status, stderr: status === 0 ? "" : stderr }).toEqual({ status: 0, stderr: "" });
    const { scenarios } = readBenchResult(json);
    const { measurements = [] } = scenarios["single-node"] ?? {};
    const whats = ["put, 1 caller", "put, 10 callers", "put, 500 each second"];
    expect(measurements.map(({ what, subject }) => `${what}: ${subject}`)).toEqual(
      whats.flatMap((what) => [`${what}: raw limit`, `${what}: embedded`]),
    );
    for (const { repetitions } of measurements) {
      expect(repetitions[0]?.perSecond).toBeGreaterThan(0);
      expect(repetitions[0]?.p99Ms).toBeGreaterThan(0);
    }
    const [events, ...others] = scenarios.events?.measurements ?? [];
    expect(events).toMatchObject({ what: "events to 10 watchers of a key", subject: "client" });
    expect(events?.repetitions[0]?.perSecond).toBeGreaterThan(0);
    expect(others).toEqual([]);
    const guest = scenarios.shared?.measurements.find((one) => one.subject === "as a guest");
    expect(guest?.repetitions[0]?.ms).toBeGreaterThan(0);
    expect(readdirSync(dir)).toEqual([]);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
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

it("npm run bench -- size with --quick measures every target for data on disk, and cleans up", ({
  skip,
}) => {
  skip(process.platform !== "linux", "needs /proc");
  mkdirSync(join(root, ".tmp"), { recursive: true });
  const folder = mkdtempSync(join(root, ".tmp", "bench-"));
  try {
    const [dir, json] = [join(folder, "data"), join(folder, "result.json")];
    const args = [main, "size", "--quick", "--baseline", root, "--dir", dir, "--json", json];
    const { status, stderr } = spawnSync(process.execPath, args, {
      cwd: root,
      encoding: "utf8",
      timeout: 280_000,
    });
    expect({ status, stderr: status === 0 ? "" : stderr }).toEqual({ status: 0, stderr: "" });
    const targets = SIZE_TARGETS.map((target) => ({
      ...target,
      what: target.what.replace("10 GB", "0.01 GB").replace("10,000,000", "10,000"),
    }));
    const missing = judge(readBenchResult(json), targets)
      .filter(({ verdict, target }) => verdict === "not measured" && target.to !== "etcd")
      .map(({ target }) => target.row);
    expect(missing).toEqual([]);
    expect(readdirSync(dir)).toEqual([]);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}, 300_000);
