// @group interop
import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import {
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { freePort } from "../../harness/index.ts";
import { isOnPath, reportSkipped } from "./foreign-client.ts";
import { ThreeNodes } from "./three-nodes.ts";

const root = join(import.meta.dirname, "..", "..", "..");
const programs = ["17", "16", "15", "14"]
  .map((version) => `/usr/lib/postgresql/${version}/bin`)
  .find((folder) => existsSync(folder));
/** PostgreSQL refuses to run as root. */
const isRoot = process.getuid?.() === 0;
const user = isRoot ? idsOf("postgres") : undefined;
const missing =
  !isOnPath("patroni") || programs === undefined || (isRoot && user === undefined)
    ? "needs the Debian packages patroni and postgresql"
    : undefined;
if (missing !== undefined) reportSkipped("Patroni", missing);

const failoverMs = 90_000;

function idsOf(name: string): { readonly uid: number; readonly gid: number } | undefined {
  const { status, stdout } = spawnSync("getent", ["passwd", name], { encoding: "utf8" });
  const [, , uid, gid] = stdout?.split(":") ?? [];
  return status === 0 ? { uid: Number(uid), gid: Number(gid) } : undefined;
}

/** A PostgreSQL server and its Patroni agent, which uses the cluster to elect the primary. */
class Database implements Disposable {
  readonly #folder: string;
  readonly #api: number;
  readonly #port: number;
  readonly #agent: ChildProcess;
  #output = "";

  private constructor(folder: string, api: number, port: number, agent: ChildProcess) {
    this.#folder = folder;
    this.#api = api;
    this.#port = port;
    this.#agent = agent;
    for (const stream of [agent.stdout, agent.stderr]) {
      stream?.on("data", (part: Buffer) => {
        this.#output = (this.#output + part.toString()).slice(-20_000);
      });
    }
  }

  static async start(folder: string, name: string, members: readonly string[]): Promise<Database> {
    const [api, port] = [await freePort(), await freePort()];
    const own = join(folder, name);
    mkdirSync(own);
    const settings = join(own, "patroni.json");
    const login = (username: string) => ({ username, password: "secret" });
    const text = JSON.stringify({
      ...{ scope: "interop", name },
      restapi: { listen: `127.0.0.1:${api}`, connect_address: `127.0.0.1:${api}` },
      etcd3: { hosts: [...members] },
      bootstrap: {
        dcs: { ttl: 20, loop_wait: 2, retry_timeout: 5 },
        initdb: ["data-checksums", { encoding: "UTF8" }],
      },
      postgresql: {
        ...{ listen: `127.0.0.1:${port}`, connect_address: `127.0.0.1:${port}` },
        ...{ data_dir: join(own, "data"), bin_dir: programs, pgpass: join(own, "pgpass") },
        authentication: { superuser: login("postgres"), replication: login("replicator") },
        parameters: { unix_socket_directories: own, fsync: "off" },
        pg_hba: ["host all all 127.0.0.1/32 md5", "host replication all 127.0.0.1/32 md5"],
      },
    });
    writeFileSync(settings, text);
    if (user !== undefined) chownSync(own, user.uid, user.gid);
    const options = { ...user, cwd: own, env: { ...process.env, HOME: own } };
    const agent = spawn("patroni", [settings], { ...options, stdio: ["ignore", "pipe", "pipe"] });
    return new Database(own, api, port, agent);
  }

  get output(): string {
    return this.#output;
  }

  async is(role: "primary" | "replica"): Promise<boolean> {
    const answer = await fetch(`http://127.0.0.1:${this.#api}/${role}`).catch(() => undefined);
    return answer?.status === 200;
  }

  ask(sql: string): string {
    const address = `postgresql://postgres:secret@127.0.0.1:${this.#port}/postgres`;
    const psql = join(programs!, "psql");
    return execFileSync(psql, ["-Atc", sql, address], { encoding: "utf8" }).trim();
  }

  /** Simulates a machine crash by killing both the agent and the server. */
  [Symbol.dispose](): void {
    this.#agent.kill("SIGKILL");
    const file = join(this.#folder, "data", "postmaster.pid");
    if (!existsSync(file)) return;
    try {
      process.kill(Number(readFileSync(file, "utf8").split("\n")[0]), "SIGKILL");
    } catch {
      // The server has already exited.
    }
  }
}

it.skipIf(missing !== undefined)(
  "lets Patroni elect one of two PostgreSQL servers as primary, across leader and primary failures",
  async () => {
    const folder = mkdtempSync(join(tmpdir(), "patroni-"));
    if (user !== undefined) chownSync(folder, user.uid, user.gid);
    await using cluster = await ThreeNodes.start(root, join(folder, "nodes"), ["--etcd", "true"]);
    const members = await cluster.followersFirst();
    using first = await Database.start(folder, "first", members);
    await expect.poll(() => first.is("primary"), { timeout: failoverMs }).toBe(true);
    using second = await Database.start(folder, "second", members);
    await expect.poll(() => second.is("replica"), { timeout: failoverMs }).toBe(true);
    first.ask("create table kept as select 7 as value");
    await expect
      .poll(() => second.ask("select to_regclass('kept') is not null"), { timeout: failoverMs })
      .toBe("t");

    // A d-engine leader change must not affect the databases.
    await cluster.killLeader();
    first.ask("insert into kept values (8)");
    await expect.poll(() => second.ask("select count(*) from kept")).toBe("2");
    expect(await first.is("primary"), first.output).toBe(true);

    first[Symbol.dispose]();
    await expect.poll(() => second.is("primary"), { timeout: failoverMs }).toBe(true);
    // Patroni reports the promotion shortly before the server accepts writes.
    await expect.poll(() => second.ask("select pg_is_in_recovery()")).toBe("f");
    expect(second.ask("insert into kept values (9) returning (select count(*) from kept)")).toMatch(
      /^2\b/,
    );
    second[Symbol.dispose]();
    await cluster.stop();
    rmSync(folder, { recursive: true, force: true });
  },
  5 * failoverMs,
);
