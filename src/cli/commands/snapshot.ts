import { type Command, Option } from "commander";
import { BACK_UP_TIMEOUT_MS } from "../../client/api/admin/admin-calls.ts";
import type { CliIo } from "../cli-io.ts";
import { directoryOption } from "../directory-option.ts";
import { EXIT } from "../exit-codes.ts";
import type { Finish } from "../finish.ts";
import type { InspectCommandOptions } from "../inspect-backup.ts";
import { addMemberOptions, givenNodeId } from "../member-options.ts";
import { addRemoteOptions, type RemoteOptions, withAdmin } from "../remote-options.ts";
import { parseLimit } from "../restore-limit.ts";
import type { RestoreCommandOptions, SaveCommandOptions } from "../run-snapshot.ts";
import type { StoredBackupOptions } from "../stored-backups.ts";

const EXAMPLES = `
Examples:
  d-engine snapshot save backup-1
  d-engine snapshot save backup-1 --data-dir ./data
  d-engine snapshot inspect backup-1
  d-engine snapshot restore backup-1 --data-dir ./new
  d-engine snapshot restore backup-1 --data-dir ./new-2 --node-id 2 \\
    --initial-cluster 1=10.0.0.1:9081,2=10.0.0.2:9081,3=10.0.0.3:9081
  d-engine snapshot list s3://my-bucket/my-app
  d-engine snapshot restore s3://my-bucket/my-app --data-dir ./new
  d-engine snapshot restore s3://my-bucket/my-app --data-dir ./new --until 2027-01-05T14:30:00Z
  d-engine snapshot choose s3://my-bucket/my-app --cluster 5f3a9c1e
  d-engine snapshot upload --data-dir ./data

A directory or prefix stands for its newest full backup and the writes after it (see d-engine start
--backup-to). If it has no backup yet, "restore" exits with 3. The key of encrypted backups comes from
D_ENGINE__BACKUP__KEY or --config. "save" does not encrypt.

A restore creates a new cluster, without locks and other keys that have a lease. Restore each of its
members with the same backup, --initial-cluster and --cluster-token, and then start the nodes.
A file from "etcdctl snapshot save" can be restored too, and keeps its leases.`;

const BACKUP_ARGUMENT = "a backup, or a directory or s3://bucket/prefix with backups";

export function addSnapshotCommand(program: Command, io: CliIo, finish: Finish): void {
  const snapshot = program.command("snapshot").description("back up and restore a cluster");
  snapshot.addHelpText("after", EXAMPLES);
  addSave(snapshot, io, finish);
  addUpload(snapshot, io, finish);
  addRestore(snapshot, io, finish);
  const list = snapshot
    .command("list")
    .description("list backups, and the spans that can be restored")
    .argument("[location]", "directory or s3://bucket/prefix (default: the setting backup.to)");
  addStoredOptions(list).action((location: string | undefined, options: StoredBackupOptions) =>
    finish("reads", options, async () => {
      const { listBackups } = await import("../list-backups.ts");
      return await listBackups(location, options, io);
    }),
  );
  const choose = snapshot
    .command("choose")
    .description("record which store a restore brings back, if backups of several stores compete")
    .argument("[location]", "directory or s3://bucket/prefix (default: the setting backup.to)");
  addStoredOptions(choose).action((location: string | undefined, options: StoredBackupOptions) =>
    finish("reads", options, async () => {
      const { chooseLine } = await import("../choose-line.ts");
      return await chooseLine(location, options, io);
    }),
  );
  const inspect = snapshot
    .command("inspect")
    .description("check that a backup can be restored, and show what it contains")
    .argument("<file>", BACKUP_ARGUMENT);
  addLimitOptions(addStoredOptions(inspect), io).action(
    (file: string, options: InspectCommandOptions) =>
      finish("reads", options, async () => {
        const { inspectBackup } = await import("../inspect-backup.ts");
        return await inspectBackup(file, options, io);
      }),
  );
}

function addStoredOptions(command: Command): Command {
  return command
    .option("--config <file>", "TOML file with a [backup] section (default: $CONFIG_PATH)")
    .option("--cluster <id>", "consider only backups of the cluster whose id starts with this")
    .option("--json", "print JSON", false);
}

function addSave(snapshot: Command, io: CliIo, finish: Finish): void {
  const save = snapshot
    .command("save")
    .description("save a backup of a cluster or data directory to a file")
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
      const { saveBackup } = await import("../run-snapshot.ts");
      return await saveBackup(file, options, io);
    }),
  );
}

function addUpload(snapshot: Command, io: CliIo, finish: Finish): void {
  const upload = snapshot
    .command("upload")
    .description(
      "back up now: wait until a running engine has uploaded every write to its backup.to",
    )
    .option("--full", "take a full backup too", false);
  addRemoteOptions(upload, BACK_UP_TIMEOUT_MS).action(
    (options: RemoteOptions & { full: boolean }) =>
      finish("reads", options, async () => {
        const { full, json, timeout: timeoutMs } = options;
        const { revision } = await withAdmin(options, (admin) => admin.backUp({ full, timeoutMs }));
        io.out(
          json ? `${JSON.stringify({ revision })}\n` : `ok, backed up to revision ${revision}\n`,
        );
        return EXIT.ok;
      }),
  );
}

function addLimitOptions(command: Command, io: CliIo): Command {
  return command
    .option("--until <time|revision>", "leave out the writes after this point", (text) =>
      parseLimit(text, (message) => io.err(`d-engine: ${message}`)),
    )
    .option("--skip-damaged", "restore as much as is whole if a backup or piece is damaged", false);
}

function addRestore(snapshot: Command, io: CliIo, finish: Finish): void {
  const restore = snapshot
    .command("restore")
    .description("create a new data directory from a backup")
    .argument("<file>", BACKUP_ARGUMENT)
    .addOption(
      directoryOption("-d, --data-dir <path>", "new or empty directory").makeOptionMandatory(),
    );
  addLimitOptions(addStoredOptions(addMemberOptions(restore)), io).action(
    (file: string, options: RestoreCommandOptions, command: Command) =>
      finish("reads", options, async () => {
        const nodeId = givenNodeId(command, options);
        const { restore } = await import("../run-snapshot.ts");
        return await restore(file, { ...options, nodeId }, io);
      }),
  );
}
