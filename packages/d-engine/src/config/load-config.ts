import { declareOptions, isAnything, isText } from "@d-engine/client/internal";
import { ownNodeId } from "@d-engine/server";
import type { LogLevel } from "../cli/log-levels.js";
import type { EngineConfig } from "../embedded-engine.js";
import { type Environment, readEnvironment } from "./environment.js";
import { readFlags, readOptions } from "./named-values.js";
import { type PlacedValues, resolveConfig } from "./resolve-config.js";
import { CONFIG_DEFAULTS } from "./schema.js";
import type { ConfigValues } from "./setting-table.js";
import { readTomlFile } from "./toml-file.js";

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

/** Settings of a program that outweigh those of file and environment. */
export type ConfigOverrides = { readonly [K in keyof ConfigValues]?: ConfigValues[K] | undefined };

/** Settings that were given, for `EmbeddedEngine.start` and `StandaloneEngine.start`. */
export interface LoadedConfig
  extends Omit<EngineConfig, "nodeId" | "logger" | "onProgress" | "signal"> {
  /** A number even if the settings say `auto`. */
  readonly nodeId?: number | undefined;
}

/**
 * Reads settings from a file, from the environment and from `overrides`, each of which overrides
 * the one before. Settings that nobody sets are not in the result and keep their defaults.
 *
 * @throws EngineError `INVALID_REQUEST` if the file cannot be read, or with a list of all
 *   `problems`: each setting that is wrong, where it is, and what to do
 * @example
 * const config = loadConfig({ file: "node.toml", environment: process.env });
 * await using engine = await EmbeddedEngine.start({ ...config, logger });
 */
export function loadConfig(options?: LoadConfigOptions): LoadedConfig {
  checkLoadConfig(options);
  const { overrides = {}, ...sources } = options ?? {};
  return engineConfigOf(placeConfig(sources, readOptions(overrides)));
}

/** The sources of a node that is started from the command line. */
export interface CommandSources {
  /** What `--config` names. */
  readonly config?: string | undefined;
  readonly environment: Environment;
  /** The options of the command; those that are no settings are left alone. */
  readonly flags: Readonly<Record<string, unknown>>;
}

/** As `loadConfig`, for the command line, whose values are text; with where each comes from. */
export function placeCommandConfig(sources: CommandSources): PlacedValues {
  const { config: file, environment, flags } = sources;
  return placeConfig({ file, environment }, readFlags(flags));
}

/** The file that the sources name, if any. */
export function configFile({ file, environment = {} }: LoadConfigOptions): string | undefined {
  return file ?? (environment.CONFIG_PATH || undefined);
}

function placeConfig(sources: LoadConfigOptions, last: ReturnType<typeof readFlags>): PlacedValues {
  const file = configFile(sources);
  const fromFile = file === undefined ? [] : readTomlFile(file);
  return resolveConfig([fromFile, readEnvironment(sources.environment ?? {}), last]);
}

/** What an engine is started with. */
export function engineConfigOf(values: PlacedValues): LoadedConfig {
  const given = Object.fromEntries([...values].map(([name, { value }]) => [name, value]));
  const { logLevel: _, ...config } = {
    dataDir: CONFIG_DEFAULTS.dataDir,
    ...given,
  } as EngineConfig & {
    logLevel?: LogLevel;
  };
  const { nodeId, ...others } = config;
  return nodeId === undefined ? others : { ...others, nodeId: ownNodeId(config) };
}

/** From which level on a node of the command line writes log lines. */
export function logLevelOf(values: PlacedValues): LogLevel | undefined {
  return values.get("logLevel")?.value as LogLevel | undefined;
}
