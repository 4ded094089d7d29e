import { type Command, Option } from "commander";
import type { CliIo } from "../cli-io.ts";
import type { Finish } from "../finish.ts";
import { addRemoteOptions } from "../remote-options.ts";
import { parseLimit } from "../restore-limit.ts";
import type { ExportCommandOptions, ImportCommandOptions } from "../run-export.ts";

const EXPORT_EXAMPLES = `
Examples:
  d-engine export --data-dir ./data --output all.jsonl
  d-engine export orders/ --data-dir ./data | gzip > orders.jsonl.gz
  d-engine export orders/ --from ./backups --until 2027-01-05T14:30:00Z --output before.jsonl

An export is one consistent state, with a line for each key: its value, and its end time if it has one.
Users are left out, and so are locks and other keys that have a lease. The keys are first copied to a
temporary directory next to --output, or else in $TMPDIR. If --from has no backup yet, the exit code is 3.`;

const IMPORT_EXAMPLES = `
Examples:
  d-engine import all.jsonl --data-dir ./other
  d-engine import before.jsonl --keep-existing --data-dir ./data
  echo '{"key":"greeting","value":"hello"}' | d-engine import -

A file is checked before the first write; standard input is written as it arrives. The exit code is 1 if
nothing was imported, and 4 if a part may have been. You can then repeat the import.`;

export function addExportCommand(program: Command, io: CliIo, finish: Finish): void {
  const command = program
    .command("export")
    .description("write keys, values and end times as JSON Lines, from a store or a backup")
    .argument("[prefix]", "default: all keys", "")
    .option("-o, --output <file>", "new file to write (default: standard output)")
    .addOption(
      new Option(
        "--from <backup>",
        "read a backup, or a directory or s3://bucket/prefix with backups",
      ).conflicts("dataDir"),
    )
    .option(
      "--until <time|revision>",
      "with --from: leave out the writes after this point",
      (text) => parseLimit(text, (message) => io.err(`d-engine: ${message}`)),
    )
    .option(
      "--cluster <id>",
      "with --from: consider only backups of the cluster whose id starts with this",
    )
    .option("--skip-damaged", "with --from: export as much as is whole if a backup is damaged")
    .option(
      "--config <file>",
      "with --from: TOML file with a [backup] section (default: $CONFIG_PATH)",
    );
  addRemoteOptions(command)
    .addHelpText("after", EXPORT_EXAMPLES)
    .action((prefix: string, options: ExportCommandOptions) => {
      const { from, until, cluster, skipDamaged, config } = options;
      if (from === undefined && (until ?? cluster ?? skipDamaged ?? config) !== undefined)
        command.error(
          "error: --until, --cluster, --skip-damaged and --config need --from with your backups",
        );
      if (from !== undefined && command.getOptionValueSource("endpoints") === "cli")
        command.error("error: give either --from or --endpoints");
      return finish("reads", options, async () => {
        const { exportCommand } = await import("../run-export.ts");
        return await exportCommand(prefix, options, io);
      });
    });
}

export function addImportCommand(program: Command, io: CliIo, finish: Finish): void {
  const command = program
    .command("import")
    .description("write the keys of an export, or of other JSON Lines, to a store")
    .argument("<file>", "JSON Lines with a key and a value each, or - for standard input")
    .option("--keep-existing", "write only the keys that the store lacks", false);
  addRemoteOptions(command, 30_000)
    .addHelpText("after", IMPORT_EXAMPLES)
    .action((file: string, options: ImportCommandOptions) =>
      finish("writes", options, async () => {
        const { importCommand } = await import("../run-export.ts");
        return await importCommand(file, options, io);
      }),
    );
}
