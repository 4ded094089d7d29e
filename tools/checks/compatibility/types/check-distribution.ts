import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { gunzipSync } from "node:zlib";
import { versionsBefore } from "../releases.mjs";
import { compilePrograms } from "./compile.js";
import { findMissingValues } from "./exported-values.js";
import { describeFindings, type Finding } from "./finding.js";
import { DISTRIBUTIONS, type Distribution } from "./freeze/entries.js";
import { findUnintended, REMOVED } from "./removed.js";

const root = join(import.meta.dirname, "..", "..", "..", "..");

/**
 * Returns the folder of frozen programs, which is absent if the release lacked the distribution.
 */
export function frozenFolder(version: string, distribution: Distribution): string {
  return join(import.meta.dirname, "gen", version, distribution);
}

/** Describes what breaks the programs of these releases in any distribution, unless it is intended. */
export async function findTypeBreaks(versions: readonly string[]): Promise<string[]> {
  const findings = DISTRIBUTIONS.map(async (distribution) => {
    const where = distribution === "one-package" ? "in the root package: " : "";
    const found = await checkDistribution(distribution, versions);
    return found.map((finding) => ({ ...finding, problem: where + finding.problem }));
  });
  const removed = REMOVED.filter(({ changedIn }) =>
    versionsBefore(changedIn).some((version) => versions.includes(version)),
  );
  return describeFindings(findUnintended((await Promise.all(findings)).flat(), removed));
}

/**
 * Compiles the frozen programs of releases against the current build of a distribution, and
 * loads every value that they export. The root package is checked with both `import` and `require`.
 */
async function checkDistribution(
  distribution: Distribution,
  wanted: readonly string[],
): Promise<Finding[]> {
  const versions = wanted.filter((version) => existsSync(frozenFolder(version, distribution)));
  mkdirSync(join(root, ".tmp"), { recursive: true });
  const project = mkdtempSync(join(root, ".tmp", "types-"));
  try {
    writeProject(project, distribution, versions);
    const loaders =
      distribution === "packages" ? (["import"] as const) : (["import", "require"] as const);
    const values = versions.flatMap((version) =>
      loaders.map(async (loader) => {
        const frozen = readFileSync(
          join(frozenFolder(version, distribution), "values.txt"),
          "utf8",
        );
        const missing = await findMissingValues(frozen, project, loader);
        return missing.map((finding) => ({ ...finding, version }));
      }),
    );
    const types = compilePrograms(project, "tsconfig.json").then((errors) =>
      errors.map((finding) => ({ ...finding, version: basename(dirname(finding.file)) })),
    );
    return (await Promise.all([...values, types])).flat();
  } finally {
    rmSync(project, { recursive: true, force: true });
  }
}

function writeProject(
  project: string,
  distribution: Distribution,
  versions: readonly string[],
): void {
  // Without a manifest the project belongs to the root package, so "d-engine" resolves to that.
  if (distribution === "packages") writeFileSync(join(project, "package.json"), "{}");
  const config = {
    extends: join(import.meta.dirname, "programs.tsconfig.json"),
    // Lets the same import statements compile to `require` in a .cts file.
    compilerOptions: { verbatimModuleSyntax: distribution === "packages" },
    include: ["**/*"],
  };
  writeFileSync(join(project, "tsconfig.json"), JSON.stringify(config));
  for (const version of versions) {
    const from = frozenFolder(version, distribution);
    mkdirSync(join(project, version));
    for (const file of readdirSync(from).filter((name) => name.includes(".mts"))) {
      const bytes = readFileSync(join(from, file));
      const text = (file.endsWith(".gz") ? gunzipSync(bytes) : bytes).toString();
      const to = join(project, version, file.replace(/\.mts.*/, ""));
      writeFileSync(`${to}.mts`, text);
      if (distribution === "one-package") {
        writeFileSync(`${to}.cts`, text.replace("./Hidden.mjs", "./Hidden.cjs"));
      }
    }
  }
}
