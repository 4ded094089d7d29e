import { type Command, Option } from "commander";
import type { CliIo } from "../cli-io.ts";
import type { Finish } from "../finish.ts";
import { readDurationMs } from "../numbers.ts";
import { addRemoteOptions } from "../remote-options.ts";
import { type HeldCommandOptions, runHeldCommand } from "../run-held-command.ts";

const LOCK_HELP = `
Examples:
  d-engine lock invoices -- ./render-invoices.sh
  d-engine lock invoices --wait 30s -- sh -c 'curl -H "Token: $D_ENGINE_FENCING_TOKEN" ...'

The command receives a fencing token in D_ENGINE_FENCING_TOKEN that is higher than that of every earlier
holder. (The token is also in D_ENGINE_TOKEN, unless that variable holds an access token.)

The lock is released when the command and all processes that it started have exited, except those in
their own session (setsid). Signals are forwarded to all of them. After SIGTERM, SIGHUP or SIGQUIT they
have 30 s to exit before they are killed; after Ctrl-C there is no limit. If the lock is lost, for example
because the machine slept, they get SIGTERM, then SIGKILL 10 s later, and the exit code is 5.
--kill-after overrides these delays and also applies after Ctrl-C.

Use --foreground for commands that prompt for a password, such as ssh and sudo. The lock is then
released as soon as the command itself exits.

On Windows, the command may be a .cmd or .bat file, such as npm. If the lock is lost, its whole process
tree is ended at once. Otherwise, the lock is released when the command itself exits.`;

const ELECT_HELP = `
Examples:
  d-engine elect reports -- ./write-reports.sh
  d-engine elect reports --value 10.0.0.7:8080 -- ./serve.sh

Start this on every machine that can do the work. The command runs on one of them; when it exits or its
machine dies, it starts on another. Other programs can read the leader's --value. Everything else works
as in "d-engine lock --help".`;

export function addLockCommand(program: Command, io: CliIo, finish: Finish): void {
  const command = program
    .command("lock")
    .description("run a command while holding a cluster-wide lock")
    .argument("<name>", "name of the lock");
  addHeld(command, LOCK_HELP).action(
    (name: string, run: readonly string[], options: HeldCommandOptions) =>
      finish("reads", options, () =>
        runHeldCommand("lock", name, run, given(command, options), io),
      ),
  );
}

export function addElectCommand(program: Command, io: CliIo, finish: Finish): void {
  const command = program
    .command("elect")
    .description("run a command while this machine is the elected leader")
    .argument("<name>", "name of the election");
  addHeld(command, ELECT_HELP)
    .option(
      "--value <text>",
      "value that others can read while this machine is the leader, such as its address",
      "",
    )
    .action((name: string, run: readonly string[], options: HeldCommandOptions) =>
      finish("reads", options, () =>
        runHeldCommand("elect", name, run, given(command, options), io),
      ),
    );
}

/** Drops the default `--kill-after`, so that the delay can depend on the reason for stopping. */
function given(command: Command, options: HeldCommandOptions): HeldCommandOptions {
  const { killAfter: _, ...rest } = options;
  return command.getOptionValueSource("killAfter") === "default" ? rest : options;
}

function addHeld(command: Command, help: string): Command {
  command
    .argument("<command...>", "the command to run, after --")
    .addOption(
      new Option(
        "--ttl <time>",
        "how long others wait for the lock if this machine dies",
      ).argParser(readDurationMs),
    )
    .addOption(
      new Option("--wait <time>", "how long to wait for the lock (default: no limit)").argParser(
        readDurationMs,
      ),
    )
    .addOption(
      new Option(
        "--kill-after <time>",
        "delay between SIGTERM and SIGKILL when the lock is lost; if set, also applies to other signals",
      )
        .argParser(readDurationMs)
        .default(10_000, "10s"),
    )
    .option("--foreground", "let the command read from the terminal", false)
    .addHelpText("after", help);
  return addRemoteOptions(command);
}
