import { type Command, Option } from "commander";
import { shellWord } from "../../base/shell-word.ts";
import type { KeyDescription, KeyFolder } from "../../client/api/admin/space-types.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import type { Finish } from "../finish.ts";
import { table, timeCell } from "../listings/table.ts";
import { readCount } from "../numbers.ts";
import { escaped, jsonBytes, textOf } from "../printable.ts";
import { addRemoteOptions, type RemoteOptions, withAdmin } from "../remote-options.ts";
import { shownBytes } from "../space/space-output.ts";

interface LsOptions extends RemoteOptions {
  readonly limit: number;
  readonly after?: string;
  readonly recursive: boolean;
}

const EXAMPLES = `
Examples:
  d-engine ls
  d-engine ls sessions/
  d-engine ls sessions/42 --json

Keys with another "/" after the prefix are listed as one folder, with their number. A key with a lease
expires only if the lease is not renewed.`;

export function addLsCommand(program: Command, io: CliIo, finish: Finish): void {
  const command = program
    .command("ls")
    .description("list keys as folders, with their sizes and when they expire")
    .argument("[prefix]", "default: all keys", "")
    .option("-r, --recursive", "list every key instead of folders", false)
    .addOption(
      new Option("--limit <n>", "maximum number of entries, up to 1000")
        .argParser(readCount)
        .default(100),
    )
    .option("--after <key>", "continue after this key or folder");
  addRemoteOptions(command)
    .addHelpText("after", EXAMPLES)
    .action((prefix: string, options: LsOptions) =>
      finish("reads", options, () => ls(prefix, options, io)),
    );
}

async function ls(prefix: string, options: LsOptions, io: CliIo): Promise<ExitCode> {
  const { limit, after, recursive } = options;
  const { entries, more, keys, revision } = await withAdmin(options, (admin) =>
    admin.listKeys({ prefix, limit, after, recursive }),
  );
  const nowMs = Date.now();
  if (options.json) {
    const shown = entries.map((entry) => jsonEntry(entry, nowMs));
    io.out(`${JSON.stringify({ revision, keys, more, entries: shown })}\n`);
    return EXIT.ok;
  }
  const last = entries.at(-1);
  const rows = entries.map((entry) => cellsOf(entry, nowMs));
  const lines =
    last === undefined ? ["no keys"] : table(["KEY", "KEYS", "SIZE", "EXPIRES", "LEASE"], rows);
  io.out(`${lines.join("\n")}\n`);
  if (more && last)
    io.err(`d-engine: there is more; continue with --after ${shellWord(nameOf(last))}`);
  return EXIT.ok;
}

function nameOf({ key }: KeyFolder | KeyDescription): string {
  return textOf(key) ?? escaped(key);
}

function cellsOf(entry: KeyFolder | KeyDescription, nowMs: number): readonly string[] {
  if (entry.kind === "folder") return [nameOf(entry), String(entry.keys)];
  const { valueBytes, expiresInMs, lease } = entry;
  const expires = expiresInMs === undefined ? "never" : timeCell(nowMs + expiresInMs);
  return [nameOf(entry), "", shownBytes(valueBytes), expires, lease === 0 ? "" : String(lease)];
}

function jsonEntry(entry: KeyFolder | KeyDescription, nowMs: number): object {
  const named = { kind: entry.kind, ...jsonBytes("key", entry.key) };
  if (entry.kind === "folder") return { ...named, keys: entry.keys };
  const { valueBytes, createRevision, modRevision, version, lease, expiresInMs } = entry;
  return {
    ...{ ...named, valueBytes, createRevision, modRevision, version },
    ...(lease !== 0 && { lease }),
    ...(expiresInMs !== undefined && { expiresInMs, expiresAt: timeCell(nowMs + expiresInMs) }),
  };
}
