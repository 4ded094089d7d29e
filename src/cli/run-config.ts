import { isEngineError } from "../base/errors.ts";
import { silentLogger } from "../base/ports/logger.ts";
import { configurationPage } from "../host/config/configuration-page.ts";
import { defaultsJson, defaultsToml } from "../host/config/describe-settings.ts";
import { configFile, resolveCommandConfig } from "../host/config/load-config.ts";
import { effectiveSettings, printedJson, printedToml } from "../host/config/print-config.ts";
import type { SourcedValues } from "../host/config/resolve-config.ts";
import { NodeSecurity } from "../member/server/security/node-security.ts";
import { ENGINE_DEFAULTS } from "../member/server/settings/options.ts";
import type { CliIo } from "./cli-io.ts";
import { EXIT, type ExitCode } from "./exit-codes.ts";
import { jsonWarnings } from "./status/cluster-warnings.ts";

export interface ConfigOptions {
  readonly config?: string;
  readonly json: boolean;
  /** Unparsed flag values by setting name. */
  readonly [setting: string]: unknown;
}

/** Validates the settings and prints a confirmation. Throws `ConfigError` if they are invalid. */
export async function checkConfig(options: ConfigOptions, io: CliIo): Promise<ExitCode> {
  const values = resolveValues(options, io);
  const file = configFile({ file: options.config, environment: io.environment });
  const warnings = await tlsWarnings(values);
  if (options.json) {
    const result = { ok: true, file: file ?? null, settings: values.size };
    io.out(`${JSON.stringify({ ...result, ...jsonWarnings(warnings) })}\n`);
  } else {
    io.out(`ok: ${values.size} settings given${file === undefined ? "" : `, with ${file}`}\n`);
    for (const warning of warnings) io.err(`warning: ${warning}`);
  }
  return EXIT.ok;
}

/**
 * Loads the TLS files as a starting node does. A problem is only a warning, because settings may be
 * checked on a machine, or by a user, without access to the files.
 */
async function tlsWarnings(values: SourcedValues): Promise<readonly string[]> {
  const given = Object.fromEntries([...values].map(([name, { value }]) => [name, value]));
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (line: string) => void warnings.push(line) };
  try {
    (await NodeSecurity.open({ ...ENGINE_DEFAULTS, ...given }, logger)).close();
  } catch (error) {
    if (!isEngineError(error)) throw error;
    warnings.push(`a node would not start here: ${error.message}`);
  }
  return warnings;
}

/** Prints the effective configuration. */
export function printConfig(options: ConfigOptions, io: CliIo): ExitCode {
  const settings = effectiveSettings(resolveValues(options, io));
  io.out(
    options.json
      ? `${JSON.stringify(printedJson(settings), undefined, 2)}\n`
      : printedToml(settings),
  );
  return EXIT.ok;
}

/** Prints every setting with its default and description. */
export function printDefaults(
  { json, markdown }: { readonly json: boolean; readonly markdown: boolean },
  io: CliIo,
): ExitCode {
  if (markdown) io.out(configurationPage());
  else io.out(json ? `${JSON.stringify(defaultsJson(), undefined, 2)}\n` : defaultsToml());
  return EXIT.ok;
}

function resolveValues(options: ConfigOptions, io: CliIo): SourcedValues {
  const { config, ...flags } = options;
  return resolveCommandConfig({ config, environment: io.environment, flags });
}
