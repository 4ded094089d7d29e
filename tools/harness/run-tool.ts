import { parseArgs } from "node:util";
import { type Option, UsageError } from "./tool-options.ts";

type Options = Readonly<Record<string, Option<unknown>>>;
export type ValuesOf<Given extends Options> = {
  readonly [Name in keyof Given]: ReturnType<Given[Name]["read"]>;
};

export interface Tool<Given extends Options> {
  /** Its name after `npm run faults --`. */
  readonly name: string;
  /** Says what the tool does, and when it fails. */
  readonly about: string;
  /** Stands for the positional arguments in the help. Without it, the tool takes none. */
  readonly positionals?: string;
  /** The key `nodesMax` is the option `--nodes-max`. */
  readonly options: Given;
  /** Resolves to whether the run has passed. */
  main(values: ValuesOf<Given>, positionals: readonly string[]): Promise<boolean>;
}

const problemsPrintedMax = 10;

/** Runs a command-line tool and exits, which kills its children. Bugs keep their stack trace. */
export async function runTool<Given extends Options>(tool: Tool<Given>): Promise<never> {
  for (const signal of ["SIGINT", "SIGTERM"]) {
    process.once(signal, () => {
      console.error(`${signal}: stopping everything`);
      process.exit(130);
    });
  }
  try {
    const { values, positionals } = parse(tool);
    if (values.seed !== undefined) console.error(`seed ${values.seed}`);
    // Exit explicitly, because requests on cut connections may wait forever.
    process.exit((await tool.main(values, positionals)) ? 0 : 1);
  } catch (error) {
    const isUsage = error instanceof UsageError || /^ERR_PARSE_ARGS/.test(Object(error).code);
    if (!isUsage) throw error;
    console.error(`${(error as Error).message}; see --help`);
    process.exit(2);
  }
}

/** Prints a line of progress, which is not part of the report. */
export function progress(line: string): void {
  console.error(line);
}

/** Prints a report's figures and violations, and returns whether there is no violation. */
export function printReport(
  report: { readonly violations: readonly string[] },
  json = false,
): boolean {
  const { violations, ...figures } = report;
  if (json) console.log(JSON.stringify(report));
  else {
    printFigures(figures, "");
    for (const violation of violations.slice(0, problemsPrintedMax))
      console.log(`FOUND: ${violation}`);
    if (violations.length > problemsPrintedMax)
      console.log(`and ${violations.length - problemsPrintedMax} more`);
    console.log(violations.length === 0 ? "passed" : "FAILED");
  }
  return violations.length === 0;
}

function printFigures(figures: object, indent: string): void {
  for (const [name, value] of Object.entries(figures)) {
    if (typeof value === "object" && value !== null) {
      console.log(`${indent}${name}`);
      printFigures(value, `${indent}  `);
    } else if (value !== undefined) {
      const shown = typeof value === "number" ? Number(value.toFixed(2)) : value;
      console.log(
        `${indent}${Array.isArray(figures) ? "" : `${name.padEnd(36 - indent.length)} `}${shown}`,
      );
    }
  }
}

function parse<Given extends Options>(tool: Tool<Given>) {
  const all = Object.entries(tool.options).map(([key, option]) => {
    return { key, name: key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`), ...option };
  });
  const types = all.map(({ name, placeholder }) => [
    name,
    { type: placeholder ? "string" : "boolean" },
  ]);
  const parsed = parseArgs({
    allowPositionals: tool.positionals !== undefined,
    options: { ...Object.fromEntries(types), help: { type: "boolean" } },
  });
  const given = parsed.values as Record<string, string | true | undefined>;
  if (given.help) {
    const rows = all.map(
      ({ name, placeholder = "", help }) => `  ${`--${name} ${placeholder}`.padEnd(24)} ${help}`,
    );
    const usage =
      `Usage: npm run faults -- ${tool.name} [options] ${tool.positionals ?? ""}`.trim();
    const codes = "Exit codes: 0 passed, 1 failed, 2 bad arguments or an unsuitable machine.";
    console.log([tool.about, usage, rows.join("\n"), codes].join("\n\n"));
    process.exit(0);
  }
  const values = all.map(({ key, name, read }) => {
    const value = given[name];
    return [key, read(value === true ? "" : value, `--${name}`)];
  });
  return { values: Object.fromEntries(values) as ValuesOf<Given>, positionals: parsed.positionals };
}
