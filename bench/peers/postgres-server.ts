import { execFileSync, spawnSync } from "node:child_process";
import { chownSync, existsSync, mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { freeAddresses, Program } from "../../tools/harness/index.ts";

export interface PostgresServer extends AsyncDisposable {
  /** Names a database that the client must create, as DBOS does. */
  readonly url: string;
  /** Names the database that a new server has. */
  readonly defaultUrl: string;
  readonly version: string;
}

interface Replication {
  readonly standbyOf?: PostgresServer;
  /** Whether a commit waits until a standby has synced it. */
  readonly waitsForStandby?: boolean;
}

/** Debian keeps the server's programs out of `PATH`. */
const debianFolder = "/usr/lib/postgresql";

function programOf(name: string): string {
  const versions = existsSync(debianFolder) ? readdirSync(debianFolder) : [];
  const newest = Math.max(...versions.map(Number));
  return versions.length === 0 ? name : join(debianFolder, String(newest), "bin", name);
}

/** Whether the server's programs are installed. */
export function hasPostgres(): boolean {
  return postgresVersion() !== undefined;
}

export function postgresVersion(): string | undefined {
  const { status, stdout } = spawnSync(programOf("postgres"), ["--version"], { encoding: "utf8" });
  return status === 0 ? /\d[\d.]*/.exec(stdout)?.[0] : undefined;
}

/** Postgres refuses to run as root. */
function unprivileged(): { uid: number; gid: number } | undefined {
  if (process.getuid?.() !== 0) return undefined;
  const id = (flag: string) => Number(execFileSync("id", [flag, "postgres"], { encoding: "utf8" }));
  return { uid: id("-u"), gid: id("-g") };
}

/** Starts a server with the default settings, which sync each commit. `folder` must not exist. */
export async function startPostgres(
  folder: string,
  { standbyOf, waitsForStandby = false }: Replication = {},
): Promise<PostgresServer> {
  const user = unprivileged();
  mkdirSync(folder, 0o700);
  if (user !== undefined) chownSync(folder, user.uid, user.gid);
  const options = { ...user, cwd: folder };
  const init = ["--pgdata", ".", "--auth", "trust", "--username", "postgres", "--no-sync"];
  const copy = ["--pgdata", ".", "-R", "-c", "fast", "--no-sync", "--dbname", standbyOf?.url ?? ""];
  const [name, args] = standbyOf === undefined ? ["initdb", init] : ["pg_basebackup", copy];
  execFileSync(programOf(name), args, { ...options, stdio: ["ignore", "ignore", "inherit"] });
  const [address = ""] = await freeAddresses(1);
  const [host = "", port = ""] = address.split(":");
  const command = [programOf("postgres"), "-D", ".", "-h", host, "-p", port, "-k", ""];
  if (waitsForStandby) command.push("-c", "synchronous_standby_names=ANY 1 (*)");
  // Unlike SIGKILL, SIGQUIT also ends the server's own children.
  const server = new Program(command, { ...options, killSignal: "SIGQUIT" });
  await server.says(/ready to accept (read-only )?connections/);
  return {
    url: `postgres://postgres@${address}/steps`,
    defaultUrl: `postgres://postgres@${address}/postgres`,
    version: /PostgreSQL ([\d.]+)/.exec(server.stderr)?.[1] ?? "of an unknown version",
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}
