import { describe, expect, it } from "vitest";
import {
  exists,
  listPaths,
  readEntryPoints,
  readManifests,
  readPackageIndexes,
  readSources,
  readText,
} from "./tidy/checkout.ts";
import { findBadCitations, findUnguardedRules, ruleNames } from "./tidy/citations.ts";
import { findUndocumented } from "./tidy/doc-rules.ts";
import { findUnsafeStats } from "./tidy/file-status.ts";
import { findStrayLaunchers, findWorkspaceImports, SHADOWING_MANIFESTS } from "./tidy/harness.ts";
import {
  findCycles,
  findForbiddenDependencies,
  findForbiddenImports,
  findSecondClients,
  findUnusedFiles,
} from "./tidy/import-rules.ts";
import {
  deprecatedExports,
  findDeprecatedImports,
  findLayerViolations,
  findLegacyLeaks,
  findMapMismatches,
  findNetworkImports,
  findStaleLayers,
  readLayers,
} from "./tidy/layers.ts";
import { findDeadLinks } from "./tidy/links.ts";
import { findDeadCitations, findOldVersions } from "./tidy/manual.ts";
import { findStaleNames } from "./tidy/map-names.ts";
import { findRepeatedSizes, findStrayConnections } from "./tidy/network.ts";
import { findImpurity } from "./tidy/purity.ts";
import { sourceFile, type Violation } from "./tidy/source.ts";
import {
  findDefaultExports,
  findLeftovers,
  findLockGaps,
  findMisplacedTests,
  findPlatformChecks,
  findRegistryHosts,
  findStarExports,
} from "./tidy/text-rules.ts";
import { findBareTimers, findFakeableTimers, findStaleExemptions } from "./tidy/timers.ts";

const files = readSources();
const manifests = readManifests();
const byPath = new Map(files.map((file) => [file.path, file]));

/** Formats each violation as one line with its location. */
function expectNone(violations: readonly Violation[]): void {
  expect(violations.map(({ path, line, message }) => `${path}:${line} ${message}`)).toEqual([]);
}

describe("the sources of this checkout", () => {
  it("are found by the file scan", () => {
    expect(files.length).toBeGreaterThan(30);
    expect(manifests.map(({ folder }) => folder)).toContain("core");
  });

  it("keep clocks, randomness and platform APIs out of the core, codec and kv packages and the driver", () => {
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

  it("import only the packages that the dependency table (ARROWS) allows", () => {
    expectNone(files.flatMap((file) => findForbiddenImports(file, manifests)));
    expectNone(manifests.flatMap((manifest) => findForbiddenDependencies(manifest, manifests)));
  });

  it("check the operating system only in the platform package", () => {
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
    expectNone([...files.flatMap(findStrayLaunchers), ...files.flatMap(findWorkspaceImports)]);
    expect(SHADOWING_MANIFESTS.filter(exists)).toEqual([]);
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

  it("keep tests that need sockets or processes in test/", () => {
    expectNone(files.flatMap(findMisplacedTests));
  });

  it("follow the table of folders in ARCHITECTURE.md", () => {
    const paths = new Set(byPath.keys());
    const layers = readLayers(readText("ARCHITECTURE.md"));
    expect([...layers.keys()]).toEqual(["rpc", "client", "node", "backup", "server"]);
    expect(findStaleLayers(layers, exists)).toEqual([]);
    expectNone(files.flatMap((file) => findLayerViolations(file, paths, layers)));
    expectNone(files.flatMap(findNetworkImports));
  });

  it("match the table of packages in ARCHITECTURE.md", () => {
    expectNone(findMapMismatches(readText("ARCHITECTURE.md"), files));
  });

  it("have every path, class and function that ARCHITECTURE.md names", () => {
    expectNone(findStaleNames(readText("ARCHITECTURE.md"), listPaths(), files));
  });

  it("keep names for old programs in a legacy file that only the entry point imports", () => {
    const paths = new Set(byPath.keys());
    expectNone(files.flatMap((file) => findLegacyLeaks(file, paths)));
  });

  it("neither use nor add to the client's deprecated exports", () => {
    const deprecated = deprecatedExports(byPath.get("src/client/legacy/index.ts")!);
    expectNone(files.flatMap((file) => findDeprecatedImports(file, deprecated)));
    expect(deprecated.size).toBe(156);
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

  const offered =
    /^packages\/(?:(?:d-engine|client|coordination|testing)\/src(?:\/legacy)?|adapters\/src\/[\w-]+)\/index\.ts$/;
  it.each([...byPath.keys()].filter((path) => offered.test(path)))(
    "document every public name of %s",
    (path) => expectNone(findUndocumented(byPath.get(path)!, byPath, readPackageIndexes())),
  );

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
    const paths = listPaths().filter((path) => /^(?:packages\/[\w-]+\/src|deploy)\//.test(path));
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
