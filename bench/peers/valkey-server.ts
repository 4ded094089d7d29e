import { spawnSync } from "node:child_process";
import { freeAddresses, Program } from "../../tools/harness/index.ts";

export interface ValkeyServer extends AsyncDisposable {
  readonly pid: number;
  readonly port: number;
  readonly version: string;
}

/** The server loads all its data before it is ready. */
const startTimeoutMs = 600_000;

/** Looks for `valkey-server` in `PATH`, and then for `redis-server`. */
export function findValkey(): { readonly program: string; readonly version: string } | undefined {
  for (const program of ["valkey-server", "redis-server"]) {
    const { status, stdout } = spawnSync(program, ["--version"], { encoding: "utf8" });
    if (status !== 0) continue;
    return { program, version: /v=([\d.]+)/.exec(stdout)?.[1] ?? "of an unknown version" };
  }
  return undefined;
}

interface ValkeyOptions {
  /** Whether the server logs its writes. */
  readonly isDurable?: boolean;
  /** With `always`, the server syncs each write before it responds. */
  readonly appendfsync?: "always" | "everysec";
  /** How often a second the server checks its timeouts, and so wakes an idle BullMQ worker. */
  readonly hz?: number;
  readonly replicaOf?: number;
}

/** Starts the server that `findValkey` finds. */
export async function startValkey(
  folder: string,
  { isDurable = true, appendfsync = "always", hz = 10, replicaOf }: ValkeyOptions = {},
): Promise<ValkeyServer> {
  const found = findValkey();
  if (found === undefined) {
    throw new Error("cannot run valkey-server; install it from your distribution or conda-forge");
  }
  const { program, version } = found;
  const [address = ""] = await freeAddresses(1);
  const [host = "", port = ""] = address.split(":");
  const durable = isDurable ? ["--appendonly", "yes", "--appendfsync", appendfsync] : [];
  const server = new Program([
    program,
    "--bind",
    host,
    "--port",
    port,
    "--dir",
    folder,
    ...durable,
    ...["--hz", String(hz)],
    ...["--repl-diskless-sync-delay", "0"],
    ...(replicaOf === undefined ? [] : ["--replicaof", host, String(replicaOf)]),
  ]);
  await server.says(/Ready to accept connections/, startTimeoutMs);
  const stop = () => server[Symbol.asyncDispose]();
  return { pid: server.pid, port: Number(port), version, [Symbol.asyncDispose]: stop };
}
