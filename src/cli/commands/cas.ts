import type { Command } from "commander";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import type { Finish } from "../finish.ts";
import { addRemoteOptions, type RemoteOptions, withClient } from "../remote-options.ts";

interface CasCommandOptions extends RemoteOptions {
  readonly absent: boolean;
}

const EXAMPLES = `
Examples:
  d-engine cas counter 41 42
  d-engine cas lock --absent me

The exit code is 3 if the key has a different value. An empty EXPECTED matches an empty value; use
--absent if the key must not exist.`;

export function addCasCommand(program: Command, io: CliIo, finish: Finish): void {
  const command = program
    .command("cas")
    .description("set a key if it has the expected value")
    .usage("[options] KEY EXPECTED NEW\n       d-engine cas [options] KEY --absent NEW")
    .argument("<key>")
    .argument("<values...>", "EXPECTED and NEW, or only NEW with --absent")
    .option("--absent", "set the key only if it does not exist", false);
  addRemoteOptions(command)
    .addHelpText("after", EXAMPLES)
    .action((key: string, values: readonly string[], options: CasCommandOptions) =>
      finish("writes", options, () => compareAndSwap(key, values, options, io, command)),
    );
}

async function compareAndSwap(
  key: string,
  values: readonly string[],
  options: CasCommandOptions,
  io: CliIo,
  command: Command,
): Promise<ExitCode> {
  const wanted = options.absent ? 1 : 2;
  if (values.length !== wanted) {
    const form = options.absent ? "KEY --absent NEW" : "KEY EXPECTED NEW";
    command.error(`error: cas takes ${form}, got ${values.length + 1} arguments`);
  }
  const [expected, value = ""] = options.absent ? [undefined, values[0]] : values;
  const swapped = await withClient(options, (client) =>
    client.compareAndSwap(key, expected, value),
  );
  if (options.json) io.out(`${JSON.stringify({ key, swapped })}\n`);
  else if (swapped) io.out("swapped\n");
  else
    io.err(
      `d-engine: not changed: ${JSON.stringify(key)} ${options.absent ? "already exists" : "has a different value"}`,
    );
  return swapped ? EXIT.ok : EXIT.negative;
}
