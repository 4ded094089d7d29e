import { isAnything, isText } from "../../client/api/arguments/checks.ts";
import { declareOptions } from "../../client/api/arguments/declare-call.ts";
import { ownNodeId } from "../../member/server/bootstrap/own-member.ts";
import type { EngineConfig } from "../embedded-engine.ts";
import { withIntendedNames } from "../variable-names.ts";
import { type Environment, readEnvironment } from "./environment.ts";
import type { LogLevel } from "./log-levels.ts";
import { readFlags, readOptions } from "./named-values.ts";
import { resolveConfig, type SourcedValues } from "./resolve-config.ts";
import { CONFIG_DEFAULTS } from "./schema.ts";
import type { ConfigValues } from "./setting-table.ts";
import { readTomlFile } from "./toml-file.ts";

/** Where to read settings. Sources that you leave out are not used. */
export interface LoadConfigOptions {
  /**
   * The path of a TOML file.
   * @defaultValue the variable `CONFIG_PATH` in `environment`, or none
   */
  readonly file?: string | undefined;
  /** Variables to read settings from, such as `process.env`. */
  readonly environment?: Environment | undefined;
  /** Settings that override the other sources. */
  readonly overrides?: ConfigOverrides | undefined;
}

const checkLoadConfig = declareOptions<LoadConfigOptions>("loadConfig", {
  file: isText,
  environment: isAnything,
  overrides: isAnything,
});

/** Settings passed in code, which override the file and the environment. */
export type ConfigOverrides = { readonly [K in keyof ConfigValues]?: ConfigValues[K] | undefined };

/** The loaded settings, ready for `EmbeddedEngine.start` or `StandaloneEngine.start`. */
export interface LoadedConfig
  extends Omit<EngineConfig, "nodeId" | "backupKey" | "logger" | "onProgress" | "signal"> {
  /** The secret of the backups. A list of secrets is JSON text. */
  readonly backupKey?: string | undefined;
  /** This node's ID. If the setting was `auto`, it has already been resolved to a number. */
  readonly nodeId?: number | undefined;
}

/**
 * Reads settings from a file, the environment and `overrides`; later sources win. Settings that are
 * not set anywhere are omitted from the result and keep their defaults.
 *
 * @throws EngineError `INVALID_REQUEST` if the file is unreadable or any setting is invalid. Its
 *   `problems` list each invalid setting with its location and a fix.
 * @example
 * const config = loadConfig({ file: "node.toml", environment: process.env });
 * await using engine = await EmbeddedEngine.start({ ...config, logger });
 */
export function loadConfig(options?: LoadConfigOptions): LoadedConfig {
  checkLoadConfig(options);
  const { overrides = {}, ...sources } = options ?? {};
  return engineConfigOf(resolveSources(sources, readOptions(overrides)));
}

/** The configuration sources of `d-engine start`. */
export interface CommandSources {
  /** The path passed to `--config`. */
  readonly config?: string | undefined;
  readonly environment: Environment;
  /** The command's options. Those that are not settings are ignored. */
  readonly flags: Readonly<Record<string, unknown>>;
}

/** Like `loadConfig`, but parses string flags and keeps the source of each value. */
export function resolveCommandConfig(sources: CommandSources): SourcedValues {
  const { config: file, environment, flags } = sources;
  return resolveSources({ file, environment }, readFlags(flags));
}

/** Returns the path of the configuration file, if any. */
export function configFile({ file, environment = {} }: LoadConfigOptions): string | undefined {
  return file ?? (withIntendedNames(environment).CONFIG_PATH || undefined);
}

function resolveSources(
  sources: LoadConfigOptions,
  last: ReturnType<typeof readFlags>,
): SourcedValues {
  const file = configFile(sources);
  const fromFile = file === undefined ? [] : readTomlFile(file);
  return resolveConfig([fromFile, readEnvironment(sources.environment ?? {}), last]);
}

/** Converts resolved values to engine start options. */
export function engineConfigOf(values: SourcedValues): LoadedConfig {
  const given = Object.fromEntries([...values].map(([name, { value }]) => [name, value]));
  const { logLevel: _, ...config } = {
    dataDir: CONFIG_DEFAULTS.dataDir,
    ...given,
  } as EngineConfig & {
    logLevel?: LogLevel;
    backupKey?: string;
  };
  const { nodeId, ...others } = config;
  return nodeId === undefined ? others : { ...others, nodeId: ownNodeId(config) };
}

/** Returns the log level for `d-engine start`, if one is set. */
export function logLevelOf(values: SourcedValues): LogLevel | undefined {
  return values.get("logLevel")?.value as LogLevel | undefined;
}
