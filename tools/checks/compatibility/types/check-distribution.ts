import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { gunzipSync } from "node:zlib";
import { type Files, readFrozen } from "../frozen-files.ts";
import { VERSIONS } from "../releases.mjs";
import { compilePrograms } from "./compile.ts";
import { findMissingValues } from "./exported-values.ts";
import { describeFindings, type Finding } from "./finding.ts";
import { DISTRIBUTIONS, type Distribution } from "./freeze/entries.ts";
import { findUnintended, REMOVED } from "./removed.ts";

const root = join(import.meta.dirname, "..", "..", "..", "..");

/** Returns what `freezeTypes` wrote for a distribution, by name. Empty if the release lacked it. */
export function readFrozenTypes(version: string, distribution: Distribution): Files {
  const all = [...readFrozen(join(import.meta.dirname, "gen"), version)];
  const own = all.filter(([path]) => dirname(path) === distribution);
  return new Map(own.map(([path, bytes]) => [basename(path), bytes]));
}

/** Maps each released export, such as `@d-engine/client connect`, to the first release that lists it. */
export function readReleasedExports(
  distribution: Distribution,
  list: "names.txt" | "values.txt",
): Map<string, string> {
  const entries = VERSIONS.flatMap((version) => {
    const text = readFrozenTypes(version, distribution).get(list)?.toString() ?? "";
    return (text.match(/.+/g) ?? []).map((line) => [line, version] as const);
  });
  return new Map(entries);
}

/** Describes what breaks the programs of any release in any distribution, unless it is intended. */
export async function findTypeBreaks(): Promise<string[]> {
  const findings = DISTRIBUTIONS.map(async (distribution) => {
    const where = distribution === "one-package" ? "in the root package: " : "";
    const found = await checkDistribution(distribution);
    return found.map((finding) => ({ ...finding, problem: where + finding.problem }));
  });
  return describeFindings(findUnintended((await Promise.all(findings)).flat(), REMOVED));
}

/**
 * Compiles the frozen programs of all releases against the current build of a distribution, and
 * loads every value that they export. The root package is checked with both `import` and `require`.
 */
async function checkDistribution(distribution: Distribution): Promise<Finding[]> {
  mkdirSync(join(root, ".tmp"), { recursive: true });
  const project = mkdtempSync(join(root, ".tmp", "types-"));
  try {
    writeProject(project, distribution);
    const loaders =
      distribution === "packages" ? (["import"] as const) : (["import", "require"] as const);
    const released = readReleasedExports(distribution, "values.txt");
    const values = loaders.map(async (loader) => {
      const missing = await findMissingValues([...released.keys()].join("\n"), project, loader);
      return missing.map((one) => ({ ...one, version: released.get(`${one.from} ${one.name}`)! }));
    });
    const types = compilePrograms(project, "tsconfig.json").then((errors) =>
      errors.map((finding) => ({ ...finding, version: basename(dirname(finding.file)) })),
    );
    return (await Promise.all([...values, types])).flat();
  } finally {
    rmSync(project, { recursive: true, force: true });
  }
}

function writeProject(project: string, distribution: Distribution): void {
  // Without a manifest the project belongs to the root package, so "d-engine" resolves to that.
  if (distribution === "packages") writeFileSync(join(project, "package.json"), "{}");
  const config = {
    // The programs spell out inherited members, so this keeps the declarations that they were frozen with.
    extends: join(import.meta.dirname, "programs.tsconfig.json"),
    // Lets the same import statements compile to `require` in a .cts file.
    compilerOptions: { verbatimModuleSyntax: distribution === "packages" },
    include: ["**/*"],
  };
  writeFileSync(join(project, "tsconfig.json"), JSON.stringify(config));
  for (const version of VERSIONS) {
    mkdirSync(join(project, version));
    for (const [file, bytes] of readFrozenTypes(version, distribution)) {
      if (!file.endsWith(".mts.gz")) continue;
      const text = gunzipSync(bytes).toString();
      const to = join(project, version, basename(file, ".mts.gz"));
      writeFileSync(`${to}.mts`, text);
      if (distribution === "one-package") {
        writeFileSync(`${to}.cts`, text.replace("./Hidden.mjs", "./Hidden.cjs"));
      }
    }
  }
}
