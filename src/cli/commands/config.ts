import type { Command } from "commander";
import type { CliIo } from "../cli-io.ts";
import type { Finish } from "../finish.ts";
import type { ConfigOptions } from "../run-config.ts";
import { addSettingFlags } from "../setting-flags.ts";

const EXAMPLES = `
Examples:
  d-engine config check --config node.toml
  d-engine config print --config node.toml --json
  d-engine config defaults > node.toml`;

export function addConfigCommand(program: Command, io: CliIo, finish: Finish): void {
  const config = program
    .command("config")
    .description("check, print and list settings")
    .addHelpText("after", EXAMPLES);
  addSettingFlags(config.command("check"))
    .description("list all invalid settings; unusable TLS files only cause a warning")
    .option("--json", "print JSON", false)
    .action((options: ConfigOptions) =>
      finish("reads", options, async () => (await load()).checkConfig(options, io)),
    );
  addSettingFlags(config.command("print"))
    .description("show the value and source of every setting")
    .option("--json", "print JSON", false)
    .action((options: ConfigOptions) =>
      finish("reads", options, async () => (await load()).printConfig(options, io)),
    );
  config
    .command("defaults")
    .description("print a configuration file with all defaults")
    .option("--json", "print JSON", false)
    .option("--markdown", "print the documentation page", false)
    .action((options: { readonly json: boolean; readonly markdown: boolean }) =>
      finish("reads", options, async () => (await load()).printDefaults(options, io)),
    );
}

/** Imports the config commands lazily, because validating settings loads the whole node package. */
function load(): Promise<typeof import("../run-config.ts")> {
  return import("../run-config.ts");
}
