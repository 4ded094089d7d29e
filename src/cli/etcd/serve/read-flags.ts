import { nearest } from "../../../base/nearest.ts";
import type { Environment } from "../../../host/config/environment.ts";
import { readConfigFile } from "./config-file.ts";
import { EtcdFlags, type FlagSource, flagError } from "./etcd-flags.ts";
import { etcdVariables } from "./etcd-variables.ts";
import { findFlag, flagNames, isSecurityFlag } from "./flag-table.ts";

/** The parsed command line. `warnings` lists the settings that have no effect. */
export type ServeRequest =
  | { readonly kind: "help" | "version" }
  | { readonly kind: "serve"; readonly flags: EtcdFlags; readonly warnings: readonly string[] };

/**
 * Reads etcd's configuration by etcd's rules: a configuration file replaces all other flags and
 * variables, and without one, a setting must not come from both a flag and a variable.
 *
 * @throws ConfigError
 */
export function readFlags(args: readonly string[], environment: Environment): ServeRequest {
  const flags = new EtcdFlags();
  const asked = readArguments(args, flags);
  if (asked !== undefined) return { kind: asked };
  const { known, unknown } = etcdVariables(environment);
  const file = flags.get("config-file") ?? (environment.ETCD_CONFIG_FILE || undefined);
  if (file !== undefined) {
    const variables = known.map(({ flag, from }) => [flag.name, from] as const);
    return fromFile(file, [...flags.given, ...variables]);
  }
  const warnings = unknown.length === 0 ? [] : [`unknown variables: ${unknown.join(", ")}`];
  for (const { flag, text, from } of known) {
    // etcd 3.6 starts with this variable, which many older deployments still set.
    if (flag.name === "enable-v2") warnings.push(`${from.key} is ignored: there is no v2 API`);
    else flags.set(flag, text, from);
  }
  return { kind: "serve", flags, warnings };
}

/** Parses Go's syntax: one or two dashes, and a value after `=` or, unless boolean, a space. */
function readArguments(args: readonly string[], flags: EtcdFlags): "help" | "version" | undefined {
  const rest = [...args];
  let wantsVersion = false;
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    if (word === "--" && rest.length === 0) break;
    const [, written, inline] = /^--?([^-=][^=]*)(?:=(.*))?$/s.exec(word) ?? [];
    if (written === undefined) {
      const fix = "start flags with --, and write booleans as --flag=false";
      throw flagError(onCommandLine(JSON.stringify(word)), "is not a flag", fix);
    }
    if (written === "h" || written === "help") return "help";
    if (written === "version") {
      wantsVersion = inline !== "false";
      continue;
    }
    const from = onCommandLine(`--${written}`);
    const flag = findFlag(written);
    if (flag === undefined) throw flagError(from, "is not a flag of etcd", hintFor(written));
    const isSwitch = flag.type === "bool" || flag.type === "obsolete";
    const text = inline ?? (isSwitch ? "true" : rest.shift());
    if (text === undefined) throw flagError(from, "has no value", `write --${written}=VALUE`);
    flags.set(flag, text, from);
  }
  return wantsVersion ? "version" : undefined;
}

function onCommandLine(key: string): FlagSource {
  return { key, origin: "commandLine", source: "command line" };
}

function hintFor(written: string): string {
  const meant = nearest(written, flagNames());
  return meant === undefined ? 'see "d-engine etcd serve --help"' : `did you mean --${meant}?`;
}

/** Reads the file. A security flag beside it must not be dropped unless the file also sets it. */
function fromFile(file: string, others: readonly (readonly [string, FlagSource])[]): ServeRequest {
  const { flags, unknown } = readConfigFile(file);
  const dropped = others.filter(([name]) => name !== "config-file");
  const [, unsafe] = dropped.find(([name]) => isSecurityFlag(name) && !flags.given.has(name)) ?? [];
  if (unsafe !== undefined) {
    const problem = `would have no effect, because ${file} replaces all flags and variables`;
    throw flagError(unsafe, problem, "move it into the file, or remove it");
  }
  const keys = dropped.map(([, { key }]) => key);
  const warnings = [
    ...(keys.length === 0 ? [] : [`ignored because ${file} replaces them: ${keys.join(", ")}`]),
    ...(unknown.length === 0 ? [] : [`unknown keys in ${file}: ${unknown.join(", ")}`]),
  ];
  return { kind: "serve", flags, warnings };
}
