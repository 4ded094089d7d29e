import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { compilePrograms } from "./compile.ts";
import { findMissingValues } from "./exported-values.ts";
import { describeFindings, type Finding } from "./finding.ts";
import { readEntries } from "./freeze/entries.ts";
import { Programs } from "./freeze/programs.ts";
import { Release } from "./freeze/release.ts";
import { findUnintended } from "./removed.ts";
import { ADDITIONS, BREAKS, SAMPLE } from "./sample-changes.ts";

const changes = [...BREAKS, ...ADDITIONS];
let folder: string;
let findings: readonly Finding[];

function write(path: string, text: string): void {
  mkdirSync(dirname(join(folder, path)), { recursive: true });
  writeFileSync(join(folder, path), text);
}

function writePackage(path: string, name: string, text: string): void {
  const exports = { ".": { types: "./dist/index.d.ts" } };
  write(`${path}/package.json`, JSON.stringify({ name, type: "module", exports }));
  write(`${path}/dist/index.d.ts`, text);
}

/** Each change gets its own package and programs; a single compiler run checks them all. */
beforeAll(async () => {
  mkdirSync(resolve(".tmp"), { recursive: true });
  folder = mkdtempSync(resolve(".tmp", "types-"));
  writePackage("released/packages/sample", "sample", SAMPLE);
  const released = join(folder, "released");
  const programs = new Programs(new Release(released, readEntries(released, "packages"))).write();
  for (const [index, [, from, to]] of changes.entries()) {
    expect(SAMPLE).toContain(from);
    writePackage(`node_modules/change${index}`, `change${index}`, SAMPLE.replace(from, to));
    for (const [name, text] of programs) {
      const renamed = text.replaceAll('"sample"', `"change${index}"`);
      write(`programs/${index}/${name}`, renamed.replace("// sample", `// change${index}`));
    }
  }
  const base = resolve("tools/checks/compatibility/types/programs.tsconfig.json");
  write("tsconfig.json", JSON.stringify({ extends: base, include: ["programs"] }));
  findings = await compilePrograms(folder, "tsconfig.json");
});

afterAll(() => rmSync(folder, { recursive: true, force: true }));

function namesFound(title: string): string[] {
  const from = `change${changes.findIndex((change) => change[0] === title)}`;
  return [...new Set(findings.filter((found) => found.from === from).map(({ name }) => name))];
}

describe("compilePrograms", () => {
  it.each(BREAKS)("finds %s", (title, _from, _to, name) => {
    expect(namesFound(title)).toEqual([name]);
  });

  it("describes each change", () => {
    const lines = describeFindings(findings).map((line) => line.replace(/^change\d+: /, ""));
    expect(lines).toContain("run: is no longer exported");
    expect(lines).toContain("PutOptions: users must now provide owner");
    expect(lines).toContain("PutOptions.ttlMs: ttlMs is no longer known");
    expect(lines).toContain("Client.put: Expected 2-3 arguments, but got 1. (and 1 more)");
    expect(lines).toContain("Client.size: Type 'bigint' is not assignable to type 'number'.");
  });

  it.each(ADDITIONS)("accepts %s", (title) => expect(namesFound(title)).toEqual([]));
});

it("findMissingValues reports an export that is missing at runtime", async () => {
  const found = await findMissingValues("@d-engine/core nodeId\n@d-engine/core nodeName\n");
  expect(describeFindings(found)).toEqual([
    "@d-engine/core: nodeName: is missing when the package is imported",
  ]);
});

it("findUnintended hides only the listed removals and reports list entries that match nothing", () => {
  const finding = (name: string) => ({
    from: "sample",
    name,
    problem: "is gone",
    version: "0.1.0",
  });
  const removal = (name: string) => ({
    from: "sample",
    name,
    changedIn: "0.2.0",
    reason: "unsafe",
  });
  const found = findUnintended([finding("a"), finding("a.b")], [removal("a"), removal("c")]);
  expect(found.map(({ name }) => name)).toEqual(["a.b", "c"]);
});

it("findUnintended does not exempt the release that made the change", () => {
  const gone = { from: "sample", name: "a", problem: "is gone" };
  const findings = ["0.1.0", "0.2.0"].map((version) => ({ ...gone, version }));
  const removal = { from: "sample", name: "a", changedIn: "0.2.0", reason: "unsafe" };
  expect(findUnintended(findings, [removal])).toEqual([findings[1]]);
});
