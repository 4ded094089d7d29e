import { runTool } from "../../packages/run-tool.ts";
import type { Finding } from "./finding.ts";

/** Runs in a separate process: tests import the sources, but users get the build. */
const program = `
import { createRequire } from "node:module";
const [loader, ...specifiers] = process.argv.slice(1);
const require = createRequire(process.cwd() + "/");
const load = async (specifier) => (loader === "import" ? import(specifier) : require(specifier));
const found = {};
for (const specifier of specifiers) {
  found[specifier] = await load(specifier).then(Object.keys, (error) => String(error));
}
console.log(JSON.stringify(found));
`;

/**
 * Reports which exports in `frozen` (lines such as `@d-engine/client connect`) are missing at
 * runtime. Specifiers resolve from `cwd`.
 */
export async function findMissingValues(
  frozen: string,
  cwd = ".",
  loader: "import" | "require" = "import",
): Promise<Finding[]> {
  const names = frozen
    .trim()
    .split("\n")
    .map((line) => line.split(" ") as [from: string, name: string]);
  const specifiers = new Set(names.map(([from]) => from));
  const args = ["--input-type=module", "--eval", program, "--", loader, ...specifiers];
  const output = await runTool(process.execPath, args, { cwd });
  const found = JSON.parse(output) as Readonly<Record<string, readonly string[] | string>>;
  return names.flatMap(([from, name]) => {
    const exported = found[from]!;
    if (typeof exported === "string") return [{ from, name, problem: exported }];
    if (exported.includes(name)) return [];
    const how = loader === "import" ? "imported" : "required";
    return [{ from, name, problem: `is missing when the package is ${how}` }];
  });
}
