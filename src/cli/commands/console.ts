import { type Command, InvalidArgumentError, Option } from "commander";
import { parseHostPort } from "../../wire/rpc/endpoints.ts";
import type { CliIo } from "../cli-io.ts";
import { directoryOption } from "../directory-option.ts";
import type { Finish } from "../finish.ts";
import { timeoutOption } from "../remote-options.ts";
import { type ConsoleCommandOptions, runConsole } from "../run-console.ts";

const EXAMPLES = `
Examples:
  d-engine console --data-dir ./data
  d-engine console --data-dir ./data --read-only --listen 127.0.0.1:9092

Prints a URL and serves the console until Ctrl-C, whether or not your application is running. The URL
contains a token that gives full access to the store, so keep it to yourself.`;

export function addConsoleCommand(program: Command, io: CliIo, finish: Finish): void {
  program
    .command("console")
    .description(
      "show a data directory's processes, keys, locks, schedules and queues in the browser",
    )
    .addOption(directoryOption("-d, --data-dir <path>", "data directory").makeOptionMandatory())
    .addOption(
      new Option("-l, --listen <host:port>", "address to listen on")
        .argParser(readListen)
        .default("127.0.0.1:0", "a free port on 127.0.0.1"),
    )
    .option("--read-only", "refuse all changes", false)
    .addOption(timeoutOption())
    .option("--json", "print JSON", false)
    .addHelpText("after", EXAMPLES)
    .action((options: ConsoleCommandOptions) =>
      finish("reads", options, () => runConsole(options, io)),
    );
}

function readListen(text: string): string {
  try {
    return parseHostPort(text, { portMin: 0 }).text;
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message);
  }
}
