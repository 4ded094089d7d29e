import type { Command } from "commander";
import type { Bytes } from "../../client/api/client-types.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import type { Finish } from "../finish.ts";
import { addLifetimeOptions, type LifetimeOptions, lifetimeOf } from "../lifetime-options.ts";
import { readInputFile, readStdin } from "../read-input.ts";
import { addRemoteOptions, type RemoteOptions, withClient } from "../remote-options.ts";

interface PutCommandOptions extends RemoteOptions, LifetimeOptions {
  readonly file?: string;
}

const EXAMPLES = `
Examples:
  d-engine put greeting hello
  d-engine put config --file config.json
  d-engine put session/7 alice --ttl 30s
  d-engine put coupon/7 valid --expires-at 2030-01-31T18:00:00Z
  d-engine put service/a 10.0.0.7:80 --lease 42
  d-engine put session/7 bob --keep-lease
  date | d-engine put last-run -

--ttl counts only while the store is running; --expires-at uses the wall clock. Without either of them,
--lease or --keep-lease, the key never expires, even if it had a lease before.`;

export function addPutCommand(program: Command, io: CliIo, finish: Finish): void {
  const command = program
    .command("put")
    .description("set a key")
    .argument("<key>")
    .argument("[value]", "the new value; - reads it from standard input")
    .option("-f, --file <path>", "read the value from a file");
  addRemoteOptions(addLifetimeOptions(command))
    .addHelpText("after", EXAMPLES)
    .action((key: string, value: string | undefined, options: PutCommandOptions) =>
      finish("writes", options, () => put(key, value, options, io, command)),
    );
}

async function put(
  key: string,
  value: string | undefined,
  options: PutCommandOptions,
  io: CliIo,
  command: Command,
): Promise<ExitCode> {
  if ((value === undefined) === (options.file === undefined)) {
    command.error("error: specify either a value or --file");
  }
  const bytes = await readValue(value, options.file, io);
  const { revision } = await withClient(options, (client) =>
    client.put(key, bytes, lifetimeOf(options)),
  );
  if (options.json) io.out(`${JSON.stringify({ key, revision })}\n`);
  else io.out(revision === undefined ? "ok\n" : `ok, revision ${revision}\n`);
  return EXIT.ok;
}

async function readValue(
  value: string | undefined,
  file: string | undefined,
  io: CliIo,
): Promise<Bytes> {
  if (file !== undefined) return await readInputFile(file);
  return value === "-" ? await readStdin(io) : (value ?? "");
}
