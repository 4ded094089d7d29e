import { isEngineError } from "../../base/errors.ts";
import type { NodeReport } from "../../client/api/admin/cluster-admin.ts";
import type { SpaceOptions, SpaceReport } from "../../client/api/admin/space-types.ts";
import type { ConnectOptions } from "../../client/connections/connect-options.ts";
import type { CredentialOptions } from "../../client/connections/credentials.ts";
import { connectAdmin } from "../../client/remote/admin/remote-admin.ts";
import { measureFiles } from "../../store/storage/node/measure-files.ts";
import type { RemoteOptions } from "../remote-options.ts";
import {
  adviceLines,
  commandFor,
  contentLines,
  jsonSpace,
  labeled,
  shownBytes,
  sizeLine,
  totalLines,
} from "../space/space-output.ts";

/** The part of `d-engine status` that tells where the space goes. */
export interface SpaceStatus {
  readonly lines: readonly string[];
  readonly json: { readonly space?: object };
}

/** The endpoints that have answered, and the reports of their nodes. */
export interface AskedNodes {
  readonly answered: readonly string[];
  readonly reports: readonly NodeReport[];
  readonly connection: ConnectOptions;
  readonly credentials: () => Promise<CredentialOptions>;
}

const shownMax = 5;

/**
 * Asks the first node that has answered, or else measures the files of `--data-dir`. A failure
 * becomes a line of the output, because `status` must work when little else does.
 */
export async function spaceStatus(
  options: RemoteOptions,
  { answered: [endpoint], reports, connection, credentials }: AskedNodes,
): Promise<SpaceStatus> {
  try {
    if (endpoint === undefined) return await filesStatus(options);
    // A node that is not ours does not tell.
    if (reports.every(({ space }) => space === undefined)) return { lines: [], json: {} };
    const asksForUsers = reports.some(({ authEnabled }) => authEnabled);
    return await nodeStatus(
      { ...options, endpoints: [endpoint] },
      connection,
      asksForUsers ? credentials : undefined,
    );
  } catch (error) {
    if (!isEngineError(error)) throw error;
    const problem = error.message;
    return { lines: [labeled("space", `unknown: ${problem}`)], json: { space: { problem } } };
  }
}

async function nodeStatus(
  options: RemoteOptions,
  connection: ConnectOptions,
  credentials: AskedNodes["credentials"] | undefined,
): Promise<SpaceStatus> {
  const ask = async (given: ConnectOptions, what: SpaceOptions): Promise<SpaceReport> => {
    await using admin = connectAdmin(options.endpoints, given);
    return await admin.space({ ...what, timeoutMs: options.timeout });
  };
  let report: SpaceReport;
  let problem: string | undefined;
  try {
    report = await ask({ ...connection, ...(await credentials?.()) }, { limit: shownMax });
  } catch (error) {
    if (!isEngineError(error)) throw error;
    const isDenied = error.code === "UNAUTHENTICATED" || error.code === "PERMISSION_DENIED";
    problem = isDenied ? "it takes a --user or --token-file that may read all keys" : error.message;
    report = await ask(connection, { totalsOnly: true });
  }
  const { contents, directory } = report;
  const deeper = `${commandFor("space PREFIX", options)} looks inside a prefix`;
  const lines = [
    ...totalLines(report),
    ...(contents ? contentLines(contents) : [labeled("prefix", `not shown: ${problem}`)]),
    ...(contents?.prefixes.some(({ keys }) => keys > 1) ? [labeled("", deeper)] : []),
    ...adviceLines(directory, options),
  ];
  return { lines, json: { space: { ...jsonSpace(report), ...(problem && { problem }) } } };
}

async function filesStatus(options: RemoteOptions): Promise<SpaceStatus> {
  if (options.dataDir === undefined) return { lines: [], json: {} };
  const files = await measureFiles(options.dataDir);
  const totalBytes = Object.values(files).reduce((sum, bytes) => sum + bytes);
  const lines = [
    labeled("space", `${shownBytes(totalBytes)} in the directory`),
    sizeLine("", files.logBytes, "log files"),
    sizeLine("", files.snapshotBytes, "page and snapshot files"),
    sizeLine("", files.spareBytes, "spare files"),
    sizeLine("", files.otherBytes, "other"),
    labeled(
      "",
      `${commandFor("space", options)} shows the live data, history and prefixes in them`,
    ),
  ];
  return { lines, json: { space: { files: { totalBytes, ...files } } } };
}
