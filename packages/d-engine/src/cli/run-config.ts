import { configurationPage } from "../config/configuration-page.js";
import { defaultsJson, defaultsToml } from "../config/describe-settings.js";
import { configFile, resolveCommandConfig } from "../config/load-config.js";
import { effectiveSettings, printedJson, printedToml } from "../config/print-config.js";
import type { SourcedValues } from "../config/resolve-config.js";
import type { CliIo } from "./cli-io.js";
import { EXIT, type ExitCode } from "./exit-codes.js";

export interface ConfigOptions {
  readonly config?: string;
  readonly json: boolean;
  /** Unparsed flag values by setting name. */
  readonly [setting: string]: unknown;
}

/** Validates the settings and prints a confirmation. Throws `ConfigError` if they are invalid. */
export function checkConfig(options: ConfigOptions, io: CliIo): ExitCode {
  const values = resolveValues(options, io);
  const file = configFile({ file: options.config, environment: io.environment });
  if (options.json)
    io.out(`${JSON.stringify({ ok: true, file: file ?? null, settings: values.size })}\n`);
  else io.out(`ok: ${values.size} settings given${file === undefined ? "" : `, with ${file}`}\n`);
  return EXIT.ok;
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
