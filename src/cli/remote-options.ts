import { type Command, InvalidArgumentError, Option } from "commander";
import { EngineError, isEngineError } from "../base/errors.ts";
import type { AuthAdmin } from "../client/api/admin/auth-admin.ts";
import type { ClusterAdmin } from "../client/api/admin/cluster-admin.ts";
import type { ConnectOptions } from "../client/connections/connect-options.ts";
import { connectAdmin } from "../client/remote/admin/remote-admin.ts";
import { connectAuth } from "../client/remote/admin/remote-auth.ts";
import { connect } from "../client/remote/connect.ts";
import type { RemoteClient } from "../client/remote/remote-client.ts";
import type { ControlPort } from "../member/server/control/control-calls.ts";
import { authOver } from "../member/server/control/control-client.ts";
import { parseEndpoints } from "../wire/rpc/endpoints.ts";
import {
  addCredentialOptions,
  type CredentialCommandOptions,
  readCredentials,
} from "./credential-options.ts";
import { directoryOption } from "./directory-option.ts";
import { readTimeoutMs } from "./numbers.ts";
import { RESCUE_ADVICE } from "./rescue-advice.ts";
import { forwardingAdmin, throughFollower } from "./through-follower.ts";
import { addTlsOptions, readTls, type TlsCommandOptions } from "./tls-options.ts";
import { withDirectory } from "./with-directory.ts";

/** Options of every command that talks to a cluster. */
export interface RemoteOptions extends CredentialCommandOptions, TlsCommandOptions {
  /** With `dataDir`, whether to use the host's `engine.admin` even on the leader. */
  readonly asksEngine?: boolean;
  /** Set by a command that passes over each key once. A temporary engine then gets a small cache. */
  readonly streams?: boolean;
  readonly endpoints: readonly string[];
  readonly timeout: number;
  readonly json: boolean;
  readonly clusterId?: string;
  readonly dataDir?: string;
  /** True if neither a flag nor a variable says where to connect. */
  readonly usesDefaultEndpoint?: boolean;
}

/** Advice for a command that found no node at the default endpoint. */
export const ENDPOINT_HINT =
  "use --data-dir PATH for an engine inside your application, or --endpoints for a node at another address";

const streamingCacheBytes = 4 * 2 ** 20;

/** Adds the connection flags that all client commands share. */
export function addRemoteOptions(command: Command, timeoutMs?: number): Command {
  return addTlsOptions(addCredentialOptions(command))
    .addOption(
      new Option("-e, --endpoints <list>", "comma-separated HOST:PORT addresses of the nodes")
        .argParser(readEndpoints)
        .default(["127.0.0.1:9081"], "127.0.0.1:9081")
        .env("D_ENGINE_ENDPOINTS"),
    )
    .addOption(
      directoryOption(
        "--data-dir <path>",
        "connect to the engine that uses this directory, instead of --endpoints",
      ),
    )
    .addOption(timeoutOption(timeoutMs))
    .addOption(
      new Option("--cluster-id <id>", "connect only to nodes of the cluster with this id").env(
        "D_ENGINE_CLUSTER_ID",
      ),
    )
    .option("--json", "print JSON", false)
    .hook("preAction", () => {
      const isDefault = command.getOptionValueSource("endpoints") === "default";
      command.setOptionValue(
        "usesDefaultEndpoint",
        isDefault && command.getOptionValue("dataDir") === undefined,
      );
    });
}

export function timeoutOption(defaultMs = 5_000): Option {
  return new Option("-t, --timeout <time>", "timeout, such as 30s; a plain number is milliseconds")
    .argParser(readTimeoutMs)
    .default(defaultMs, `${defaultMs / 1_000}s`);
}

/**
 * Connects, runs `use`, and always closes the client. `signal` aborts the connection attempt. With
 * `--data-dir`, `lost` aborts and the client closes if the directory is deleted or moved.
 */
export function withClient<Result>(
  options: RemoteOptions,
  use: (client: RemoteClient, lost?: AbortSignal) => Promise<Result>,
  signal?: AbortSignal,
): Promise<Result> {
  const bounds = { readyTimeoutMs: options.timeout, ...(signal && { signal }) };
  return withConnection(
    options,
    (endpoints, given) => connect(endpoints, { ...given, ...bounds }),
    use,
  );
}

/** Like `withClient`, for admin operations, some of which work without a leader. */
export function withAdmin<Result>(
  options: RemoteOptions,
  use: (admin: ClusterAdmin) => Promise<Result>,
): Promise<Result> {
  return withConnection(options, connectAdmin, use, forwardingAdmin);
}

/** Like `withClient`, with an admin client for the same nodes. */
export function withClientAndAdmin<Result>(
  options: RemoteOptions,
  use: (client: RemoteClient, admin: ClusterAdmin) => Promise<Result>,
): Promise<Result> {
  const open = async (endpoints: readonly string[], given: ConnectOptions) => {
    const client = await connect(endpoints, { ...given, readyTimeoutMs: options.timeout });
    const admin = connectAdmin(endpoints, given);
    const close = async () => void (await Promise.all([client.close(), admin.close()]));
    return { client, admin, [Symbol.asyncDispose]: close };
  };
  return withConnection(
    options,
    open,
    ({ client, admin }) => use(client, admin),
    (port, both) => ({ ...both, admin: forwardingAdmin(port, both.admin) }),
  );
}

/** Like `withClient`, for managing users and roles. */
export function withAuth<Result>(
  options: RemoteOptions,
  use: (auth: AuthAdmin) => Promise<Result>,
): Promise<Result> {
  return withConnection(options, connectAuth, use, authOver);
}

async function withConnection<Connection extends AsyncDisposable, Result>(
  options: RemoteOptions,
  open: (endpoints: readonly string[], given: ConnectOptions) => Connection | Promise<Connection>,
  use: (connection: Connection, lost?: AbortSignal) => Promise<Result>,
  forwarding?: (port: ControlPort, direct: Connection) => Connection,
): Promise<Result> {
  const given = await connectOptions(options);
  const run = async (
    endpoints: readonly string[],
    lost?: AbortSignal,
    port?: ControlPort,
  ): Promise<Result> => {
    await using connection = await open(endpoints, given);
    // Closing the connection releases the command's locks and ends its watches.
    lost?.addEventListener("abort", () => void connection[Symbol.asyncDispose]());
    lost?.throwIfAborted();
    return await use(port && forwarding ? forwarding(port, connection) : connection, lost);
  };
  const { dataDir } = options;
  if (dataDir !== undefined) {
    return await withDirectory(
      dataDir,
      (endpoint, lost, { directory }) => {
        if (forwarding === undefined) return run([endpoint], lost);
        const timed = { ...given, timeoutMs: options.timeout };
        return throughFollower(
          directory,
          timed,
          (port) => run([endpoint], lost, port),
          options.asksEngine,
        );
      },
      options.streams ? { cacheBytes: streamingCacheBytes } : {},
    );
  }
  try {
    return await run(options.endpoints);
  } catch (error) {
    const hinted = withRescueHint(error);
    throw options.usesDefaultEndpoint ? withEndpointHint(hinted) : hinted;
  }
}

function withRescueHint(error: unknown): unknown {
  if (!isEngineError(error) || error.outcome !== "rejected") return error;
  const { code, message, outcome } = error;
  // Only a node that responds can show this. An unreachable one may just be at another address.
  const isLeaderless = /knows (of )?no (ready )?leader|no leader is known/.test(message);
  if (!isLeaderless || message.includes("d-engine rescue")) return error;
  return new EngineError(code, `${message}; ${RESCUE_ADVICE}`, { cause: error, outcome });
}

function withEndpointHint(error: unknown): unknown {
  if (!isEngineError(error) || error.outcome !== "rejected") return error;
  const { code, message, outcome } = error;
  if (code !== "CLUSTER_UNAVAILABLE" && code !== "CONNECTION_TIMEOUT") return error;
  return new EngineError(code, `${message}; ${ENDPOINT_HINT}`, { cause: error, outcome });
}

/** Builds the timeout, credential and TLS options for a connection. */
async function connectOptions(options: RemoteOptions): Promise<ConnectOptions> {
  return {
    timeoutMs: options.timeout,
    clusterId: options.clusterId,
    ...(await readCredentials(options)),
    ...(await readTls(options)),
  };
}

/** Parses a comma-separated list of `HOST:PORT` addresses. */
export function readEndpoints(text: string): readonly string[] {
  try {
    return parseEndpoints(text.split(",").filter((part) => part.trim() !== ""));
  } catch (error) {
    throw new InvalidArgumentError(error instanceof Error ? error.message : String(error));
  }
}
