import { existsSync, readdirSync } from "node:fs";
import { EngineError } from "../../base/errors.ts";
import type { ClientSession } from "../../client/api/sessions/client-session.ts";
import { systemClock } from "../../client/api/system-clock.ts";
import { connect } from "../../client/remote/connect.ts";
import type { RemoteClient } from "../../client/remote/remote-client.ts";
import { type Copy, EtcdClient, Follower, type Progress } from "../../etcd/index.ts";
import { parseInitialCluster } from "../../member/server/bootstrap/initial-cluster.ts";
import { ownNodeId } from "../../member/server/bootstrap/own-member.ts";
import { ENGINE_DEFAULTS } from "../../member/server/settings/options.ts";
import type { CliIo } from "../cli-io.ts";
import { readCredentials } from "../credential-options.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import { onStopSignal } from "../stop-signals.ts";
import { readTls, type TlsCommandOptions } from "../tls-options.ts";
import { type CopyOptions, copyFile, copyRunning } from "./copy.ts";
import { FollowReport } from "./follow-report.ts";
import { opener, type SourceOptions, sourceOf } from "./source.ts";

export interface ImportOptions extends SourceOptions, Omit<CopyOptions, "dataDir"> {
  readonly dataDir?: string;
  readonly toCa?: string;
  readonly once: boolean;
  readonly json: boolean;
}

/**
 * Copies etcd's data into the data directory, if an empty one is given. Then mirrors etcd's changes
 * to the node that runs on that directory, until the command is stopped.
 */
export async function importFromEtcd(options: ImportOptions, io: CliIo): Promise<ExitCode> {
  const source = await sourceOf(options);
  const { dataDir } = options;
  if (source.kind === "file") {
    if (dataDir === undefined) {
      const message = "importing a file requires a new data directory: pass --data-dir";
      throw new EngineError("INVALID_REQUEST", message);
    }
    await copyFile(source.path, { ...options, dataDir }, io);
    return EXIT.ok;
  }
  const stop = new AbortController();
  const unlisten = onStopSignal(() => stop.abort());
  io.ended.addEventListener("abort", () => stop.abort(), { once: true });
  const etcd = new EtcdClient({ ...source, name: "etcd", clock: systemClock });
  try {
    const isNew = dataDir !== undefined && isEmpty(dataDir);
    const copy = isNew
      ? await copyRunning(etcd, { ...options, dataDir }, io, stop.signal)
      : undefined;
    if (options.once && copy !== undefined) {
      copy.feed.close();
      return EXIT.ok;
    }
    return await follow(etcd, copy, options, io, stop);
  } finally {
    etcd.close();
    unlisten();
  }
}

async function follow(
  etcd: EtcdClient,
  copy: Copy | undefined,
  options: ImportOptions,
  io: CliIo,
  stop: AbortController,
): Promise<ExitCode> {
  const to = options.to ?? [ownAddress(options)];
  const names = { ca: "--to-ca", cert: "D_ENGINE_CERT", key: "D_ENGINE_KEY" };
  const { tls } = await readTls(tlsOfNode(options, io.environment), names);
  const target = new EtcdClient({
    ...{ name: "d-engine", endpoints: to, openChannel: opener(tls), clock: systemClock },
  });
  let client: RemoteClient | undefined;
  const openSession = async (): Promise<ClientSession> => {
    client ??= await connect(to, { tls, ...(await readCredentials({})) });
    return await client.openSession();
  };
  const report = new FollowReport(to, options.json, io);
  const onProgress = (progress: Progress): void => {
    report.update(progress);
    if (options.once && progress.revision !== undefined) stop.abort();
  };
  try {
    const ends = { source: etcd, target, openSession };
    const follower = new Follower({ ...ends, clock: systemClock, copy, onProgress });
    return report.end(await follower.run(stop.signal));
  } finally {
    await client?.close();
    target.close();
  }
}

/** The rarely needed TLS options have no flags here and come from environment variables. */
function tlsOfNode(
  { toCa: ca }: ImportOptions,
  variables: CliIo["environment"],
): TlsCommandOptions {
  const { D_ENGINE_CERT: cert, D_ENGINE_KEY: key, D_ENGINE_SERVER_NAME: serverName } = variables;
  return {
    ...(ca && { ca }),
    ...(cert && { cert }),
    ...(key && { key }),
    ...(serverName && { serverName }),
  };
}

function ownAddress({ nodeId, initialCluster }: ImportOptions): string {
  if (initialCluster === undefined) return ENGINE_DEFAULTS.address;
  const cluster = parseInitialCluster(initialCluster);
  return cluster[ownNodeId({ nodeId, initialCluster })] ?? ENGINE_DEFAULTS.address;
}

function isEmpty(directory: string): boolean {
  return !existsSync(directory) || readdirSync(directory).length === 0;
}
