import { Command, CommanderError } from "commander";
import { VERSION } from "../member/server/version.ts";
import { type CliIo, escapingIo } from "./cli-io.ts";
import { addAuthCommand } from "./commands/auth.ts";
import { addCasCommand } from "./commands/cas.ts";
import { addCompactCommand } from "./commands/compact.ts";
import { addConfigCommand } from "./commands/config.ts";
import { addConsoleCommand } from "./commands/console.ts";
import { addDeleteCommand } from "./commands/delete.ts";
import { addEtcdCommand } from "./commands/etcd.ts";
import { addExportCommand, addImportCommand } from "./commands/export.ts";
import { addGetCommand } from "./commands/get.ts";
import { addLeaderCommand } from "./commands/leader.ts";
import { addLeaseCommand } from "./commands/lease.ts";
import { addLocksCommand, addSchedulesCommand } from "./commands/listings.ts";
import { addElectCommand, addLockCommand } from "./commands/lock.ts";
import { addLsCommand } from "./commands/ls.ts";
import { addMemberCommand } from "./commands/member.ts";
import { addPutCommand } from "./commands/put.ts";
import { addQueueCommand } from "./commands/queue.ts";
import { addRepairCommand } from "./commands/repair.ts";
import { addRescueCommand } from "./commands/rescue.ts";
import { addRoleCommand } from "./commands/role.ts";
import { addScanCommand } from "./commands/scan.ts";
import { addSecureCommand } from "./commands/secure.ts";
import { addSnapshotCommand } from "./commands/snapshot.ts";
import { addSpaceCommand } from "./commands/space.ts";
import { addStartCommand } from "./commands/start.ts";
import { addStatusCommand } from "./commands/status.ts";
import { addTxnCommand } from "./commands/txn.ts";
import { addUserCommand } from "./commands/user.ts";
import { addVerifyCommand } from "./commands/verify.ts";
import { addWatchCommand } from "./commands/watch.ts";
import { withDashHint } from "./dash-hint.ts";
import { EXIT, type ExitCode } from "./exit-codes.ts";
import type { Finish } from "./finish.ts";
import { reportError } from "./report-error.ts";

const EXIT_CODES = `
Exit codes:
  0  success
  1  the command failed and had no effect, for example on a damaged backup; stderr says why
  2  invalid arguments
  3  the key, lease or job does not exist, there is no backup yet, a comparison did not match, or
     repair or verify found damage
  4  a write was sent, but no response arrived; it may have taken effect. For import: a part may
     have been written
  5  a lock was lost while its command ran (otherwise, lock and elect return the command's exit code)
  6  start and etcd serve only: restarting the node will not help until you fix its settings or data,
     or let it rejoin its cluster; stderr says which

Examples:
  d-engine start --data-dir ./data
  d-engine put greeting hello
  d-engine get greeting
  d-engine <command> --help`;

/** Names that users try for a command that is called something else. */
const GUESSES = [
  {
    words: ["backup", "backups", "restore", "save"],
    task: "back up or restore",
    command: "snapshot",
  },
  { words: ["recover", "force-new-cluster"], task: "replace a lost majority", command: "rescue" },
  { words: ["dump"], task: "write keys to a file", command: "export" },
  { words: ["load"], task: "read keys from a file", command: "import" },
  { words: ["job", "jobs", "queues"], task: "manage jobs", command: "queue" },
];

/** Runs the CLI with `process.argv.slice(2)` and resolves to the exit code. Never rejects. */
export async function runCli(args: readonly string[], streams: CliIo): Promise<ExitCode> {
  const io = escapingIo(streams);
  let exitCode: ExitCode = EXIT.ok;
  const finish: Finish = async (effect, { json }, work) => {
    try {
      exitCode = await work();
    } catch (error) {
      if (error instanceof CommanderError) throw error;
      exitCode = reportError(error, io, { json, effect });
    }
  };
  // etcd's flags follow Go's syntax and include --version, so Commander must not see them.
  if (args[0] === "etcd" && args[1] === "serve") {
    await finish("serves", { json: false }, async () => {
      const { serveAsEtcd } = await import("./etcd/serve/serve.ts");
      return await serveAsEtcd(args.slice(2), io, VERSION);
    });
    return exitCode;
  }
  const program = buildProgram(io, finish);
  try {
    await program.parseAsync(args, { from: "user" });
    return exitCode;
  } catch (error) {
    if (!(error instanceof CommanderError))
      return reportError(error, io, { json: false, effect: "reads" });
    const guess = GUESSES.find(({ words }) =>
      words.includes(args[args[0] === "help" ? 1 : 0] ?? ""),
    );
    if (guess) io.err(`d-engine: to ${guess.task}, see "d-engine ${guess.command} --help"`);
    // Commander also throws for --help and --version, with exit code 0.
    return error.exitCode === 0 ? EXIT.ok : EXIT.usage;
  }
}

/** Builds the command tree. The selected command runs through `finish`. */
export function buildProgram(io: CliIo, finish: Finish): Command {
  const program = new Command("d-engine")
    .description(
      "Locks, leader election, schedules, jobs and a strongly consistent key-value store. Runs a node, or connects to one.",
    )
    .version(VERSION)
    .showHelpAfterError("(use --help to see all options)")
    .addHelpText("after", EXIT_CODES)
    .exitOverride()
    .configureOutput({
      writeOut: (text) => io.out(text),
      writeErr: (text) => io.err(text.trimEnd()),
    });
  // Subcommands copy the output and exit settings when they are added, so add them last.
  addStartCommand(program, io, finish);
  addConfigCommand(program, io, finish);
  addPutCommand(program, io, finish);
  addGetCommand(program, io, finish);
  addDeleteCommand(program, io, finish);
  addCasCommand(program, io, finish);
  addScanCommand(program, io, finish);
  addLsCommand(program, io, finish);
  addTxnCommand(program, io, finish);
  addWatchCommand(program, io, finish);
  addLeaseCommand(program, io, finish);
  addLockCommand(program, io, finish);
  addElectCommand(program, io, finish);
  addLocksCommand(program, io, finish);
  addSchedulesCommand(program, io, finish);
  addQueueCommand(program, io, finish);
  addConsoleCommand(program, io, finish);
  addSpaceCommand(program, io, finish);
  addCompactCommand(program, io, finish);
  addStatusCommand(program, io, finish);
  addMemberCommand(program, io, finish);
  addLeaderCommand(program, io, finish);
  addVerifyCommand(program, io, finish);
  addSnapshotCommand(program, io, finish);
  addExportCommand(program, io, finish);
  addImportCommand(program, io, finish);
  addRepairCommand(program, io, finish);
  addRescueCommand(program, io, finish);
  addEtcdCommand(program, io, finish);
  addSecureCommand(program, io, finish);
  addAuthCommand(program, io, finish);
  addUserCommand(program, io, finish);
  addRoleCommand(program, io, finish);
  const outputError = (text: string, write: (text: string) => void): void =>
    write(withDashHint(text));
  for (const command of program.commands) {
    if (command.registeredArguments.length > 0) command.configureOutput({ outputError });
  }
  return program;
}
