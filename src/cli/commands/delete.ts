import type { Command } from "commander";
import { EngineError, isEngineError } from "../../base/errors.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import type { KeySelection } from "../../client/api/key-selection.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import type { Finish } from "../finish.ts";
import { addKeyOptions, isRange, type KeyOptions, selectionOf } from "../key-options.ts";
import { addRemoteOptions, type RemoteOptions, withClient } from "../remote-options.ts";

interface DeleteCommandOptions extends RemoteOptions, KeyOptions {
  readonly batches?: boolean;
}

const EXAMPLES = `
Examples:
  d-engine delete greeting
  d-engine del config/ --prefix
  d-engine del cache/ --prefix --batches

Up to 100,000 keys are deleted atomically, at one revision. With --batches, there is no limit, but
other clients see the keys go in steps, and keys that they add meanwhile may stay.
The exit code is 3 if no key matched.`;

export function addDeleteCommand(program: Command, io: CliIo, finish: Finish): void {
  const command = program
    .command("delete")
    .alias("del")
    .description("delete a key, or all keys with a prefix or in a range")
    .argument("<key>");
  addRemoteOptions(
    addKeyOptions(command).option("--batches", "delete any number of keys, about 2 MiB at a time"),
  )
    .addHelpText("after", EXAMPLES)
    .action((key: string, options: DeleteCommandOptions) =>
      finish("writes", options, () =>
        isRange(options) ? deleteRange(key, options, io) : deleteKey(key, options, io),
      ),
    );
}

async function deleteKey(key: string, options: RemoteOptions, io: CliIo): Promise<ExitCode> {
  const deleted = await withClient(options, (client) => client.delete(key));
  if (options.json) io.out(`${JSON.stringify({ key, deleted })}\n`);
  else if (deleted) io.out("deleted\n");
  else if (deleted === undefined) io.out("ok; the server does not tell whether the key existed\n");
  else io.err(`d-engine: key ${JSON.stringify(key)} not found`);
  return deleted === false ? EXIT.negative : EXIT.ok;
}

async function deleteRange(
  key: string,
  options: DeleteCommandOptions,
  io: CliIo,
): Promise<ExitCode> {
  const selection = selectionOf(key, options);
  const deleted = await withClient(options, (client) =>
    options.batches
      ? deleteInBatches(client, selection, io)
      : client.deleteRange(selection).catch(adviseBatches),
  );
  if (options.json) io.out(`${JSON.stringify({ deleted })}\n`);
  else if (deleted > 0) io.out(`deleted ${deleted} ${deleted === 1 ? "key" : "keys"}\n`);
  else io.err("d-engine: no matching keys");
  return deleted > 0 ? EXIT.ok : EXIT.negative;
}

function adviseBatches(cause: unknown): never {
  if (!isEngineError(cause, "INVALID_REQUEST") || !cause.message.includes("smaller ranges"))
    throw cause;
  throw new EngineError(cause.code, `${cause.message}, or add --batches`, { cause });
}

/** Reads the values too, because the size of a page is what limits a batch in bytes. */
async function deleteInBatches(
  client: EngineClient,
  selection: KeySelection,
  io: CliIo,
): Promise<number> {
  const paging = { limit: 5_000, sameRevision: false, consistency: "linearizable" } as const;
  let deleted = 0;
  try {
    for await (const { entries } of client.pages(selection, paging)) {
      if (entries.length === 0) break;
      const end = Buffer.concat([entries.at(-1)!.key, Uint8Array.of(0)]);
      deleted += await client.deleteRange({ start: entries[0]!.key, end });
    }
  } catch (error) {
    if (deleted > 0)
      io.err(
        `d-engine: ${deleted} keys were deleted before a batch failed; run the command again for the rest`,
      );
    throw error;
  }
  return deleted;
}
