import type { RemoteClient } from "../../client/remote/remote-client.ts";
import type { ProcessEntry, ProcessesAnswer } from "../../console/api-types.ts";
import { readProcesses } from "../../console/store/read-processes.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import { type RemoteOptions, withClient } from "../remote-options.ts";
import { openStoreDirectory } from "../with-directory.ts";
import { table, timeCell } from "./table.ts";

export interface Listing {
  readonly json: object;
  readonly lines: readonly string[];
  /** Whether the list was truncated. */
  readonly more: boolean;
}

export const PROCESS_TITLES = ["MACHINE", "PID", "PROCESS"] as const;

export function processCells(process: ProcessEntry | null): readonly string[] {
  return process === null ? ["", "", ""] : [process.machine, String(process.pid), process.name];
}

/** Prints what `read` finds in the store and, for a directory, the processes that share it. */
export async function printListing(
  options: RemoteOptions,
  io: CliIo,
  read: (client: RemoteClient) => Promise<Listing>,
): Promise<ExitCode> {
  const { dataDir } = options;
  const [{ json, lines, more }, processes] = await withClient(options, (client) =>
    Promise.all([read(client), dataDir === undefined ? undefined : otherProcesses(dataDir)]),
  );
  if (options.json) {
    io.out(`${JSON.stringify({ ...json, more, ...(processes && jsonProcesses(processes)) })}\n`);
  } else {
    io.out(`${[...lines, ...(processes ? ["", ...processLines(processes)] : [])].join("\n")}\n`);
  }
  if (more) io.err("d-engine: the list is truncated; give the start of a name to see the rest");
  return EXIT.ok;
}

/** Leaves out this command, which is itself a guest or the temporary host. */
async function otherProcesses(dataDir: string): Promise<ProcessesAnswer> {
  const directory = await openStoreDirectory(dataDir);
  try {
    const { host, guests, more } = await readProcesses(directory);
    return { host: host?.self ? null : host, guests: guests.filter(({ self }) => !self), more };
  } finally {
    directory.close();
  }
}

function jsonProcesses({ host, guests }: ProcessesAnswer): object {
  return {
    host: host && { ...host.process, since: timeCell(host.since) },
    guests: guests.map(({ process }) => process),
  };
}

function processLines({ host, guests, more }: ProcessesAnswer): readonly string[] {
  const rows = [
    ...(host === null ? [] : [["host", ...processCells(host.process), timeCell(host.since)]]),
    ...guests.map(({ process }) => ["guest", ...processCells(process)]),
  ];
  if (rows.length === 0) return ["no other process has the directory open"];
  return [
    ...table(["ROLE", ...PROCESS_TITLES, "SINCE"], rows),
    ...(more ? ["and more guests"] : []),
  ];
}
