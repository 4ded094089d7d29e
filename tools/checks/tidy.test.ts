import { describe, expect, it } from "vitest";
import { exists, listPaths, readEntryPoints, readSources, readText } from "./tidy/checkout.ts";
import { findBadCitations, findUnguardedRules, ruleNames } from "./tidy/citations.ts";
import { findUnsafeStats } from "./tidy/file-status.ts";
import { findSourceImports, findStrayLaunchers } from "./tidy/harness.ts";
import { findCycles, findSecondClients, findUnusedFiles } from "./tidy/import-rules.ts";
import {
  findArrowViolations,
  findForbiddenLibraries,
  findLayerViolations,
  findNetworkImports,
  findStaleLayers,
  readArrows,
  readLayers,
} from "./tidy/layers.ts";
import { findDeadLinks } from "./tidy/links.ts";
import { findDeadCitations, findOldVersions } from "./tidy/manual.ts";
import { findStaleNames } from "./tidy/map-names.ts";
import { findRepeatedSizes, findStrayConnections } from "./tidy/network.ts";
import { findImpurity } from "./tidy/purity.ts";
import { isProduct, matches, sourceFile, type Violation } from "./tidy/source.ts";
import {
  findDefaultExports,
  findLeftovers,
  findLockGaps,
  findPlatformChecks,
  findRegistryHosts,
  findStarExports,
} from "./tidy/text-rules.ts";
import { findBareTimers, findFakeableTimers, findStaleExemptions } from "./tidy/timers.ts";

const files = readSources();
const byPath = new Map(files.map((file) => [file.path, file]));

/** Formats each violation as one line with its location. */
function expectNone(violations: readonly Violation[]): void {
  expect(violations.map(({ path, line, message }) => `${path}:${line} ${message}`)).toEqual([]);
}

describe("the sources of this checkout", () => {
  it("are found by the file scan", () => {
    expect(files.length).toBeGreaterThan(30);
    expect(byPath.has("src/raft/raft-node.ts")).toBe(true);
  });

  it("keep clocks, randomness and I/O out of the deterministic folders", () => {
    expectNone(files.flatMap(findImpurity));
  });

  it("use Clock for delays, because it supports longer delays than setTimeout", () => {
    expectNone(files.flatMap(findBareTimers));
    expect(findStaleExemptions(byPath)).toEqual([]);
  });

  it("use no timer that fake timers would stop", () => {
    expectNone(files.flatMap(findFakeableTimers));
  });

  it("open connections only in the allowed folders, and define each size limit once", () => {
    expectNone(files.flatMap(findStrayConnections));
    expectNone(findRepeatedSizes(files));
  });

  it("import no library into the lean folders", () => {
    expectNone(files.flatMap(findForbiddenLibraries));
  });

  it("check the operating system only in src/platform", () => {
    expectNone(files.flatMap(findPlatformChecks));
    const check = sourceFile("src/wire/rpc/a.ts", "const name = process.platform;");
    expect(findPlatformChecks(check)).toHaveLength(1);
  });

  it("read the status of files only in ways that leave the application's imports alone", () => {
    expectNone(files.flatMap(findUnsafeStats));
    const unsafe = `import { lstat } from "node:fs";
      import { open, rm, stat } from "node:fs/promises";
      fs.lstatSync(path); rmSync(path); fstatSync(fd);`;
    const found = findUnsafeStats(sourceFile("src/wire/rpc/a.ts", unsafe));
    expect(found.map(({ line }) => line)).toEqual([1, 2, 3, 3]);
  });

  it("start nodes only through tools/harness, and test and measure the build in lib/", () => {
    expectNone([...files.flatMap(findStrayLaunchers), ...files.flatMap(findSourceImports)]);
  });

  it("implement the client only once", () => {
    expectNone(files.flatMap(findSecondClients));
    const second = sourceFile("src/member/node/a.ts", "class A extends EncodingClient {}");
    expect(findSecondClients(second)).toHaveLength(1);
  });

  it("have no import cycles", () => expectNone(findCycles(files)));

  it("have no file that nothing imports", () => {
    expectNone(findUnusedFiles(files, readEntryPoints()));
  });

  it("have no focused or skipped test, no FIXME and no TODO without an issue", () => {
    expectNone(files.flatMap(findLeftovers));
  });

  it("use only named exports, listed explicitly in each index", () => {
    expectNone(files.flatMap(findDefaultExports));
    expectNone(files.flatMap(findStarExports));
  });

  it("follow the table of folders in ARCHITECTURE.md", () => {
    expectNone(findArrowViolations(files, readArrows(readText("ARCHITECTURE.md"))));
    expectNone(files.flatMap(findNetworkImports));
  });

  it("follow the table of parts in ARCHITECTURE.md", () => {
    const layers = readLayers(readText("ARCHITECTURE.md"));
    expect([...layers.keys()]).toEqual([
      "wire/rpc",
      "client",
      "member/node",
      "member/backup",
      "member/server",
    ]);
    expect(findStaleLayers(layers, exists)).toEqual([]);
    expectNone(files.flatMap((file) => findLayerViolations(file, layers)));
  });

  it("have every path, class and function that ARCHITECTURE.md names", () => {
    expectNone(findStaleNames(readText("ARCHITECTURE.md"), listPaths(), files));
  });

  it("have no deprecated name", () => {
    const advice = () => "delete the name, and give the upgrade step in CHANGELOG.md";
    const sources = files.filter(({ path }) => isProduct(path));
    expectNone(sources.flatMap((file) => matches(file, "comments", /@deprecated/g, advice)));
  });

  it("cite only design rules that docs/internals/design-rules.md defines and links to a test", () => {
    const designRules = readText("docs/internals/design-rules.md");
    const rules = ruleNames(designRules);
    const paths = listPaths().filter(
      (path) => /\.(?:ts|mjs|md|proto|txt)$/.test(path) && !/\/released\/|\/tidy\//.test(path),
    );
    expectNone(paths.flatMap((path) => findBadCitations(path, readText(path), rules)));
    expect(findUnguardedRules(designRules)).toEqual([]);
  });

  it("have a complete lock file without registry hosts", () => {
    const lock = readText("package-lock.json");
    expectNone(findRegistryHosts("package-lock.json", lock));
    expectNone(findLockGaps("package-lock.json", lock));
  });

  it("have no dead links", () => {
    const pages = listPaths().filter((path) => path.endsWith(".md"));
    expectNone(pages.flatMap((path) => findDeadLinks(path, readText(path), { exists, readText })));
  });

  it("cite only pages and headings that exist in messages and comments", () => {
    const paths = listPaths().filter((path) => /^(?:src|deploy)\//.test(path));
    const targets = { exists, readText };
    expectNone(paths.flatMap((path) => findDeadCitations(path, readText(path), targets)));
  });

  it("name old versions only in the changelog and on the page about them", () => {
    const { version } = JSON.parse(readText("package.json")) as { version: string };
    const pages = listPaths().filter(
      (path) =>
        /^(?:README|docs\/.*)\.md$/.test(path) && path !== "docs/reference/older-versions.md",
    );
    const old = [...readText("CHANGELOG.md").matchAll(/^## (\d+\.\d+\.\d+)/gm)]
      .map(([, release = ""]) => release)
      .filter((release) => release !== version);
    expect(old).toContain("0.1.0");
    expectNone(pages.flatMap((path) => findOldVersions(path, readText(path), { old, version })));
  });

  it("keep the guides for one machine within 30,000 words", () => {
    const [index = ""] = readText("docs/README.md").split("\n## Several machines");
    const guides = [...index.matchAll(/\]\(([\w-]+\.md)\)/g)].map(([, page]) => `docs/${page}`);
    expect(guides).toContain("docs/upgrade.md");
    const words = guides.flatMap((page) => readText(page).match(/\S+/g) ?? []);
    expect(words.length).toBeLessThanOrEqual(30_000);
  });

  it("keep the architecture page short", () => {
    expect(Buffer.byteLength(readText("ARCHITECTURE.md"))).toBeLessThan(15_000);
  });
});
