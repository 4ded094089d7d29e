/** Looks up the names of `listed-names.ts` in today's product. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import type { EngineErrorCode } from "../../../../src/base/errors.ts";
import { buildProgram, runCli } from "../../../../src/cli/run-cli.ts";
import { sessionNumberOf, WIRE_ERRORS } from "../../../../src/client/protocol/wire-errors.ts";
import { JOB_METRICS } from "../../../../src/console/metrics/job-metric-table.ts";
import { SETTINGS } from "../../../../src/host/config/schema.ts";
import { DIAGNOSTICS_CHANNELS } from "../../../../src/member/server/observability/diagnostics.ts";
import { HISTOGRAMS, METRICS } from "../../../../src/member/server/observability/metric-table.ts";
import { capture } from "../../../../test/host/captured-io.ts";
import { ROOT } from "../../../harness/index.ts";
import { compileFolder } from "../../readme/compile-folder.ts";

/** Lists today's commands, settings, metrics and error codes, including those that the manual leaves out. */
export async function listPresent(): Promise<Set<string>> {
  const { io, result } = capture();
  await runCli(["etcd", "serve", "--help"], io);
  const etcdFlags = result().out.match(/(?<=^ {2})--[\w-]+/gm) ?? [];
  const metrics: readonly { name: string; label?: string }[] = [
    ...METRICS,
    ...Object.values(HISTOGRAMS),
    ...JOB_METRICS,
  ];
  return new Set([
    ...commandsOf(
      buildProgram(io, async () => undefined),
      "command",
    ),
    ...etcdFlags.map((flag) => `command etcd serve ${flag}`),
    ...SETTINGS.flatMap(({ path, flag, name }) =>
      ["", ` ${flag}`, ` ${name}`].map((rest) => `setting ${path}${rest}`),
    ),
    ...metrics.map(({ name, label }) => `metric d_engine_${name}${label ? `{${label}}` : ""}`),
    ...DIAGNOSTICS_CHANNELS.map((name) => `channel ${name}`),
    ...Object.entries(WIRE_ERRORS).flatMap(([code, { status }]) => [
      `error ${code}`,
      `error ${code} ${sessionNumberOf(code as EngineErrorCode)} ${status}`,
    ]),
  ]);
}

function commandsOf({ options, commands }: Command, path: string): string[] {
  const flags = options.flatMap(({ short, long, envVar }) => [short, long, envVar && `$${envVar}`]);
  return [
    path,
    ...flags.filter((flag) => flag !== undefined).map((flag) => `${path} ${flag}`),
    ...commands.flatMap((command) =>
      [command.name(), ...command.aliases()].flatMap((name) =>
        commandsOf(command, `${path} ${name}`),
      ),
    ),
  ];
}

/** The members of a type or of each case of a union, or the texts of a union of texts. `any` has none. */
const keys = `type Keys<T> = 0 extends 1 & T ? never : T extends string ? T : keyof T;`;

/** Returns the names of `listApi` that the packed types lack. */
export function findMissingApi(names: readonly string[]): string[] {
  const parsed = names.map((line) => {
    const [, specifier, name, member] = /^(\S+) (\w+)(?:\.(\w+))?$/.exec(line)!;
    return { type: `import("${specifier}").${name}`, member };
  });
  // Only the compiler's complaint says how many arguments a generic type needs.
  const types = [...new Set(parsed.map(({ type }) => type))];
  const complaints = errorsIn(types.map((type) => `0 as unknown as ${type};`));
  const withArguments = new Map(
    types.map((type, at) => {
      const count = /requires (?:between )?(\d+) /.exec(complaints[at] ?? "")?.[1];
      return [type, count ? `${type}<${Array(Number(count)).fill("any")}>` : type];
    }),
  );
  // A name may be a type, a value, or both. A class has its static members as a value.
  const errors = errorsIn(
    parsed.flatMap(({ type, member }) =>
      [withArguments.get(type), `typeof ${type}`].map((one) =>
        member === undefined ? `0 as unknown as ${one};` : `"${member}" satisfies Keys<${one}>;`,
      ),
    ),
  );
  return names.filter((_, at) => errors[2 * at] && errors[2 * at + 1]);
}

/** Compiles the lines as one module, and returns the error of each line that has one. */
function errorsIn(lines: readonly string[]): (string | undefined)[] {
  mkdirSync(join(ROOT, ".tmp"), { recursive: true });
  // The folder has no manifest, so "d-engine" is the root package, whose types are in `lib`.
  const folder = mkdtempSync(join(ROOT, ".tmp", "names-"));
  try {
    writeFileSync(join(folder, "probes.mts"), [...lines, keys].join("\n"));
    const errors: string[] = [];
    for (const error of compileFolder(folder, { noEmit: true, noUnusedLocals: false })) {
      if (error.startsWith(" ")) continue;
      const line = /probes\.mts\((\d+),/.exec(error)?.[1];
      if (line === undefined) throw new Error(error);
      errors[Number(line) - 1] = error;
    }
    return errors;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
