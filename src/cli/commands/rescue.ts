import type { Command } from "commander";
import type { CliIo } from "../cli-io.ts";
import { directoryOption } from "../directory-option.ts";
import type { Finish } from "../finish.ts";
import type { RescueCommandOptions } from "../run-rescue.ts";

const EXAMPLES = `
Example:
  d-engine rescue --data-dir ./data

Use this only if a majority of the data directories is permanently lost. Stop all members, and run it on one
survivor. It becomes a new cluster of one, with every write in its log, and the others then join with
empty directories. Of several survivors, take the one whose last entry has the highest term, and then the
highest number; "d-engine repair" shows both. The old files move to damaged-TIME in the data directory.`;

export function addRescueCommand(program: Command, io: CliIo, finish: Finish): void {
  program
    .command("rescue")
    .description("continue from one member after a majority is lost")
    .addHelpText("after", EXAMPLES)
    .addOption(
      directoryOption(
        "-d, --data-dir <path>",
        "data directory of the stopped survivor",
      ).makeOptionMandatory(),
    )
    .option("--accept-data-loss", "rescue even a damaged or removed member", false)
    .option("--json", "print JSON", false)
    .action((options: RescueCommandOptions) =>
      finish("reads", options, async () => {
        const { rescue } = await import("../run-rescue.ts");
        return await rescue(options, io);
      }),
    );
}
