import { type Command, Option } from "commander";
import type { CliIo } from "../cli-io.ts";
import { directoryOption } from "../directory-option.ts";
import type { ImportOptions } from "../etcd/import.ts";
import type { Finish } from "../finish.ts";
import { addMemberOptions, givenNodeId } from "../member-options.ts";
import { addRemoteOptions, type RemoteOptions, readEndpoints } from "../remote-options.ts";

const IMPORT_HELP = `
Examples:
  d-engine etcd import --from http://10.0.0.9:2379 --data-dir ./data
  d-engine etcd import --from etcd.db --data-dir ./data

Copies etcd's data into a new directory and prints the command that starts a node on it. Then it mirrors
etcd's changes to that node, with the same revisions and leases, until you press Ctrl-C. Nothing else may
write to the node until then. If the import is interrupted, run the same command again to resume.`;

const EXPORT_HELP = `
Example:
  d-engine etcd export etcd.db
  etcdctl snapshot restore etcd.db --data-dir default.etcd

The file contains all keys with their revisions and versions, the leases, and the users. etcd cannot
use their passwords, so set those before etcdctl auth enable. It does not contain the history. The cluster
does not need to have the etcd API enabled, and with --data-dir it need not be running.`;

export function addEtcdCommand(program: Command, io: CliIo, finish: Finish): void {
  const etcd = program.command("etcd").description("replace etcd, or migrate data from or to it");
  // Only listed here: `runCli` runs this command itself.
  etcd
    .command("serve")
    .description("run a node with etcd's flags, variables or configuration file")
    .addHelpText("after", '\nRun "d-engine etcd serve --help" to list the flags.');
  addImport(etcd, io, finish);
  const command = etcd
    .command("export")
    .description("export the store as a snapshot that etcd can restore")
    .argument("<file>", "snapshot file to create")
    .addHelpText("after", EXPORT_HELP);
  addRemoteOptions(command).action((file: string, options: RemoteOptions) =>
    finish("reads", options, async () => {
      const { exportToEtcd } = await import("../etcd/export.ts");
      return await exportToEtcd(file, options, io);
    }),
  );
}

function addImport(etcd: Command, io: CliIo, finish: Finish): void {
  const command = etcd
    .command("import")
    .description("copy etcd's data and mirror its changes until you switch over")
    .requiredOption("--from <url,...|file>", "etcd endpoints or an etcd snapshot file")
    .addOption(
      directoryOption(
        "-d, --data-dir <path>",
        "new data directory for the copy (default: only mirror changes)",
      ),
    );
  addMemberOptions(command);
  addSourceOptions(command)
    .addOption(
      new Option(
        "--to <list>",
        "endpoints of the d-engine node (default: its address in the new cluster)",
      )
        .argParser(readEndpoints)
        .env("D_ENGINE_ENDPOINTS"),
    )
    .addOption(
      new Option("--to-ca <file>", "CA certificate of the d-engine node (enables TLS)").env(
        "D_ENGINE_CA",
      ),
    )
    .option("--once", "copy or catch up once, then exit", false)
    .option("--without-passwords", "import users without their passwords", false)
    .option("--json", "print JSON", false)
    .addHelpText("after", IMPORT_HELP)
    .action((options: ImportOptions) =>
      finish("writes", options, async () => {
        const { importFromEtcd } = await import("../etcd/import.ts");
        return await importFromEtcd({ ...options, nodeId: givenNodeId(command, options) }, io);
      }),
    );
}

/** Adds the connection flags and environment variables that etcdctl uses. */
function addSourceOptions(command: Command): Command {
  const option = (flags: string, description: string, variable: string): Option =>
    new Option(flags, description).env(variable);
  return command
    .addOption(option("--cacert <file>", "CA certificate of etcd", "ETCDCTL_CACERT"))
    .addOption(option("--cert <file>", "client certificate for etcd", "ETCDCTL_CERT"))
    .addOption(option("--key <file>", "private key for the client certificate", "ETCDCTL_KEY"))
    .addOption(option("--user <name[:password]>", "etcd user with the root role", "ETCDCTL_USER"))
    .addOption(option("--password <text>", "password of the etcd user", "ETCDCTL_PASSWORD"));
}
