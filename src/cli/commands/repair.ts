import { type Command, Option } from "commander";
import type { CliIo } from "../cli-io.ts";
import { directoryOption } from "../directory-option.ts";
import type { Finish } from "../finish.ts";
import type { RepairCommandOptions } from "../run-repair.ts";

const EXAMPLES = `
Without --apply, --reset or --trust-copy, this only reads the data. It lists what is damaged and what a
repair would lose, and prints the commands to run next. The exit code is 3 if there is damage, or if
something else in the directory would prevent the node from starting: it was removed from its cluster,
or this user cannot write a file. These are listed as "blocked". The exit code is 1 for an unreadable
file, a broken symbolic link, or data of a newer version. With a custom state machine, its commands and
snapshot records are neither checked nor salvaged.

Examples:
  d-engine repair --data-dir ./data
  d-engine repair --data-dir ./data --salvage backup-1
  d-engine repair --data-dir ./data --apply

Repairs delete nothing: they move files to damaged-TIME in the data directory.`;

export function addRepairCommand(program: Command, io: CliIo, finish: Finish): void {
  program
    .command("repair")
    .description("check and repair the data of a node that fails to start")
    .addHelpText("after", EXAMPLES)
    .addOption(
      directoryOption(
        "-d, --data-dir <path>",
        "data directory of a stopped node",
      ).makeOptionMandatory(),
    )
    .addOption(new Option("--apply", "repair the directory").default(false).conflicts("reset"))
    .addOption(
      new Option("--reset", "move all data aside so that the node can rejoin its cluster").default(
        false,
      ),
    )
    .addOption(
      new Option("--trust-copy", "start a copied directory without waiting for the other voters")
        .default(false)
        .conflicts(["apply", "reset"]),
    )
    .option("--accept-data-loss", "repair even if acknowledged writes would be lost", false)
    .option("--salvage <file>", "first save all readable data as a backup")
    .option("--json", "print JSON", false)
    .action((options: RepairCommandOptions) =>
      finish("reads", options, async () => {
        const { repairData } = await import("../run-repair.ts");
        return await repairData(options, io);
      }),
    );
}
