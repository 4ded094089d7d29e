import type { Command } from "commander";
import { isEngineError } from "../../base/errors.ts";
import type { KeyValue, ScanResult } from "../../client/api/client-types.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import type { Finish } from "../finish.ts";
import { printJsonPages, printPages } from "../print-pages.ts";
import { jsonBytes } from "../printable.ts";
import {
  addConsistencyOption,
  consistencyOption,
  type ReadCommandOptions,
} from "../read-options.ts";
import { recordLine } from "../record-output.ts";
import { addRemoteOptions, type RemoteOptions, withClient } from "../remote-options.ts";

interface ScanCommandOptions extends RemoteOptions, ReadCommandOptions {
  readonly keysOnly: boolean;
}

const EXAMPLES = `
Examples:
  d-engine scan
  d-engine scan config/
  d-engine scan config/ --json

Prints one line per key: the key, a tab, and the value. Backslashes, newlines, tabs and bytes that are
not text are written as \\\\, \\n, \\t and \\xNN.`;

export function addScanCommand(program: Command, io: CliIo, finish: Finish): void {
  const command = program
    .command("scan")
    .description("print all keys that start with a prefix, in order")
    .argument("[prefix]", "default: all keys", "")
    .option("--keys-only", "print only the keys", false);
  addRemoteOptions(addConsistencyOption(command))
    .addHelpText("after", EXAMPLES)
    .action((prefix: string, options: ScanCommandOptions) =>
      finish("reads", options, () => scan(prefix, options, io)),
    );
}

async function scan(prefix: string, options: ScanCommandOptions, io: CliIo): Promise<ExitCode> {
  const { keysOnly } = options;
  await withClient({ ...options, streams: true }, (client) => {
    const pages = pagesOf(client, prefix, options);
    if (!options.json) return printPages(pages, (one) => recordLine(one, keysOnly), io);
    const entry = ({ key, value }: KeyValue) => ({
      ...jsonBytes("key", key),
      ...(keysOnly ? {} : jsonBytes("value", value)),
    });
    return printJsonPages(pages, { head: ({ revision }) => ({ revision }), entry }, io);
  });
  return EXIT.ok;
}

async function* pagesOf(
  client: EngineClient,
  prefix: string,
  options: ScanCommandOptions,
): AsyncGenerator<ScanResult> {
  const read = consistencyOption(options);
  let hasBegun = false;
  try {
    for await (const page of client.pages({ prefix }, { ...read, keysOnly: options.keysOnly })) {
      hasBegun = true;
      yield page;
    }
  } catch (error) {
    // A server of d-engine for Rust has no ranges.
    if (hasBegun || !isEngineError(error, "UNIMPLEMENTED")) throw error;
    yield await client.scanPrefix(prefix, read);
  }
}
