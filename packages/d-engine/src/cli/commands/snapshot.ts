import { type Command, Option } from "commander";
import type { CliIo } from "../cli-io.js";
import { directoryOption } from "../directory-option.js";
import type { Finish } from "../finish.js";
import { addMemberOptions, givenNodeId } from "../member-options.js";
import { addRemoteOptions } from "../remote-options.js";
import type { RestoreCommandOptions, SaveCommandOptions } from "../run-snapshot.js";

const EXAMPLES = `
Examples:
  d-engine snapshot save backup-1
  d-engine snapshot inspect backup-1
  d-engine snapshot restore backup-1 --data-dir ./new
  d-engine snapshot restore backup-1 --data-dir ./new-2 --node-id 2 \\
    --initial-cluster 1=10.0.0.1:9081,2=10.0.0.2:9081,3=10.0.0.3:9081

A restore creates a new cluster. Restore the same file for each of its members, with the same
--initial-cluster and --cluster-token, and then start the nodes.`;

export function addSnapshotCommand(program: Command, io: CliIo, finish: Finish): void {
  const snapshot = program.command("snapshot").description("back up and restore a cluster");
  snapshot.addHelpText("after", EXAMPLES);
  addSave(snapshot, io, finish);
  addRestore(snapshot, io, finish);
  snapshot
    .command("inspect")
    .description("check a backup and show what it contains")
    .argument("<file>")
    .option("--json", "print JSON", false)
    .action((file: string, options: { readonly json: boolean }) =>
      finish("reads", options, async () => {
        const { inspectBackup } = await import("../run-snapshot.js");
        return await inspectBackup(file, options, io);
      }),
    );
}

function addSave(snapshot: Command, io: CliIo, finish: Finish): void {
  const save = snapshot
    .command("save")
    .description("save a backup of the running cluster to a file")
    .argument("<file>", "backup file to create")
    .addOption(
      new Option(
        "-c, --consistency <level>",
        "eventual saves the node's local state and works without a leader",
      )
        .choices(["linearizable", "eventual"])
        .default("linearizable"),
    );
  addRemoteOptions(save).action((file: string, options: SaveCommandOptions) =>
    finish("reads", options, async () => {
      const { saveBackup } = await import("../run-snapshot.js");
      return await saveBackup(file, options, io);
    }),
  );
}

function addRestore(snapshot: Command, io: CliIo, finish: Finish): void {
  const restore = snapshot
    .command("restore")
    .description("create the data directory for a member of a new cluster")
    .argument("<file>")
    .addOption(
      directoryOption("-d, --data-dir <path>", "new or empty directory").makeOptionMandatory(),
    );
  addMemberOptions(restore)
    .option("--json", "print JSON", false)
    .action((file: string, options: RestoreCommandOptions, command: Command) =>
      finish("reads", options, async () => {
        const nodeId = givenNodeId(command, options);
        const { restore } = await import("../run-snapshot.js");
        return await restore(file, { ...options, nodeId }, io);
      }),
    );
}
