// @group processes
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { runCli } from "../../src/cli/run-cli.ts";
import {
  type ConnectOptions,
  connect,
  connectAdmin,
  isEngineError,
} from "../../src/client/index.ts";
import { EmbeddedEngine } from "../../src/index.ts";
import { freePort } from "../../tools/harness/index.ts";
import { capture } from "./captured-io.ts";
import { type ThreeEngines, threeEngines } from "./three-engines.ts";

let folder: string;
let cluster: ThreeEngines;
let asRoot: readonly string[];

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "auth-cluster-"));
  cluster = await threeEngines([1, 2, 3].map((id) => join(folder, `${id}`)));
  await cluster.leader();
  writeFileSync(join(folder, "root"), "correct horse\n");
  asRoot = ["--user", "root", "--password-file", join(folder, "root")];
}, 30_000);

afterAll(async () => {
  await cluster[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true, force: true });
});

/** Runs a CLI command against the cluster with the given standard input. */
async function run(stdin: string, ...args: readonly string[]) {
  const { io, result } = capture(stdin);
  const code = await runCli([...args, "--endpoints", cluster.addresses.join(",")], io);
  return { code, ...result() };
}

async function runs(...args: readonly string[]): Promise<string> {
  const { code, out, err } = await run("", ...args);
  if (code !== 0) throw new Error(err);
  return out;
}

describe("a cluster with authentication", () => {
  it("requires clients to authenticate once the CLI has enabled authentication", async () => {
    expect(await runs("auth", "status")).toContain("authentication is off");
    const early = await run("", "auth", "enable");
    expect(early).toMatchObject({
      code: 1,
      err: expect.stringContaining("no user with the root role"),
    });
    expect(await run("correct horse\n", "user", "add", "root")).toMatchObject({ code: 0 });
    await runs("user", "grant-role", "root", "root");
    expect(await runs("status")).not.toContain("cluster_secret");
    const warning = expect.stringContaining("set the same tls.cluster_secret");
    expect(await run("", "auth", "enable")).toMatchObject({ code: 0, err: warning });
    expect(await runs("status")).toEqual(warning);
    expect(JSON.parse(await runs("status", "--json"))).toMatchObject({ warnings: [warning] });
    const refused = await run("", "put", "k", "v");
    expect(refused).toMatchObject({ code: 1, err: expect.stringContaining("requires a user") });
    expect((await run("", "get", "k", "--json")).err).toContain('"code":"UNAUTHENTICATED"');
    await runs("put", "k", "v", ...asRoot);
    expect(await runs("get", "k", ...asRoot)).toBe("v\n");
    writeFileSync(join(folder, "wrong"), "guess");
    const guessed = await run(
      "",
      "get",
      "k",
      "-u",
      "root",
      "--password-file",
      join(folder, "wrong"),
    );
    expect(guessed).toMatchObject({ code: 1, err: expect.not.stringContaining("guess") });
  });

  it("enforces role permissions for a user with a token", async () => {
    await runs("role", "add", "team", ...asRoot);
    await runs("role", "grant-permission", "team", "readwrite", "team/", "--prefix", ...asRoot);
    await runs("role", "grant-permission", "team", "read", "k", ...asRoot);
    await runs("user", "add", "ci", "--no-password", ...asRoot);
    await runs("user", "grant-role", "ci", "team", ...asRoot);
    const token = await runs("user", "create-token", "ci", "build", ...asRoot);
    writeFileSync(join(folder, "token"), token);
    const asCi = ["--token-file", join(folder, "token")];
    await runs("put", "team/a", "1", ...asCi);
    expect(await runs("get", "k", ...asCi)).toBe("v\n");
    const denied = await run("", "put", "k", "w", ...asCi);
    expect(denied.err).toContain(
      'user "ci" may not write key "k": grant this right to one of its roles',
    );
    expect(await run("", "member", "remove", "3", ...asCi)).toMatchObject({ code: 1 });
    expect(await run("", "snapshot", "save", join(folder, "b"), ...asCi)).toMatchObject({
      code: 1,
    });
    expect(await run("", "compact", "1", ...asCi)).toMatchObject({ code: 1 });
    const { users } = JSON.parse(await runs("user", "list", "--json", ...asCi));
    expect(users).toEqual([{ name: "ci", hasPassword: false, roles: ["team"], tokens: ["build"] }]);
    expect(await runs("role", "get", "team", ...asRoot)).toBe(
      "read\tk\nreadwrite\tfrom team/ up to team0\n",
    );
    expect(await runs("user", "list", ...asRoot)).toContain("root\troles root\tpassword\n");
    await runs("snapshot", "save", join(folder, "backup"), ...asRoot);
    expect(readFileSync(join(folder, "backup")).includes("correct horse")).toBe(false);
  });

  it("gives embedded clients full access on every node", async () => {
    for (const engine of cluster.engines) {
      const client = engine.client();
      await client.put("own", "1");
      await using session = await client.openSession();
      await session.put("own", "2");
      expect(await client.getString("own")).toBe("2");
      await engine.auth.addRole(`own-${engine.identity.nodeId}`);
      const { leaderId } = await engine.waitReady();
      await expect(engine.admin.transferLeadership(leaderId)).rejects.toMatchObject({
        code: "INVALID_REQUEST",
      });
    }
    const { roles } = await cluster.engines[0]!.auth.describe();
    expect(roles.map(({ name }) => name)).toEqual(["own-1", "own-2", "own-3", "team"]);
  });

  it("ends watches on every node and rejects in-flight puts when a permission is revoked", async () => {
    const token = readFileSync(join(folder, "token"), "utf8").trim();
    const clients = await Promise.all(
      cluster.addresses.map((address) => connect([address], { token })),
    );
    const watches = clients.map((client) => client.watch({ prefix: "team/" }));
    await Promise.all(watches.map((watch) => watch.ready()));
    const ends = watches.map(async (watch) => {
      try {
        for await (const { events } of watch) expect(events.length).toBeGreaterThan(0);
        return undefined;
      } catch (error) {
        return error;
      }
    });
    let refused: unknown;
    let acknowledged = 0;
    const [writer] = clients;
    const writing = (async () => {
      while (refused === undefined) {
        await writer?.put("team/n", `${acknowledged}`).then(
          () => acknowledged++,
          (error: unknown) => {
            refused = error;
          },
        );
      }
    })();
    await runs("user", "revoke-role", "ci", "team", ...asRoot);
    await writing;
    for (const end of ends) expect(await end).toMatchObject({ code: "PERMISSION_DENIED" });
    expect(isEngineError(refused, "PERMISSION_DENIED"), String(refused)).toBe(true);
    // The rejected put had no effect, and the acknowledged puts are stored.
    expect(await runs("get", "team/n", ...asRoot)).toBe(`${acknowledged - 1}\n`);
    await Promise.all(clients.map((client) => client.close()));
  });

  it("admits a node only after root adds it, then replicates the users to it", async () => {
    const address = `127.0.0.1:${await freePort()}`;
    const config = {
      dataDir: join(folder, "4"),
      nodeId: 4,
      listen: address,
      join: cluster.addresses,
      segmentBytes: 4 * 1024 * 1024,
    };
    await expect(EmbeddedEngine.start(config)).rejects.toThrow(`d-engine member add 4 ${address}`);
    await runs("member", "add", "4", address, "--read-only", ...asRoot);
    await using engine = await EmbeddedEngine.start({ ...config, joinAs: "readOnly" });
    await engine.waitReady({ timeoutMs: 10_000 });
    await engine.client().get("k");
    await using anonymous = await connect([address]);
    const eventual = anonymous.get("k", { consistency: "eventual" });
    await expect(eventual).rejects.toMatchObject({ code: "UNAUTHENTICATED" });
    await runs("member", "remove", "4", ...asRoot);
    await engine.closed;
  });

  it("reports each node's status without credentials", async () => {
    const { leaderId } = await cluster.engines[0]!.waitReady();
    for (const [at, address] of cluster.addresses.entries()) {
      await using admin = connectAdmin([address]);
      const own = at + 1 === leaderId;
      const report = await admin.status();
      const role = own ? "leader" : "follower";
      expect(report).toMatchObject({ nodeId: at + 1, role, leaderReady: own, leaderId });
      expect(report.appliedIndex).toBeGreaterThan(0);
      const others = [1, 2, 3].filter((id) => id !== leaderId);
      // A removed peer stays listed for an election timeout, while it is being notified.
      const peers = async () => (await admin.status()).peers.map(({ id }) => id);
      await expect.poll(peers).toEqual(own ? others : []);
      for (const peer of report.peers) expect(peer.matchIndex).toBeGreaterThan(0);
      expect(await cluster.engines[at]!.admin.status()).toMatchObject({ nodeId: at + 1, role });
    }
  });

  it("keeps authentication and users after a restore from backup", async () => {
    const address = `127.0.0.1:${await freePort()}`;
    const dataDir = join(folder, "restored");
    const to = ["--data-dir", dataDir, "--initial-cluster", `1=${address}`];
    const { io } = capture();
    expect(await runCli(["snapshot", "restore", join(folder, "backup"), ...to], io)).toBe(0);
    await using engine = await EmbeddedEngine.start({ dataDir, listen: address });
    await engine.waitReady({ timeoutMs: 10_000 });
    const codeOf = async (given: ConnectOptions): Promise<string | undefined> => {
      await using client = await connect([address], given);
      return await client.get("k").then(
        () => undefined,
        (error: unknown) => (isEngineError(error) ? error.code : String(error)),
      );
    };
    expect(await codeOf({})).toBe("UNAUTHENTICATED");
    expect(await codeOf({ user: "root", password: "correct horse" })).toBeUndefined();
    const token = readFileSync(join(folder, "token"), "utf8").trim();
    expect(await codeOf({ token })).toBeUndefined();
    expect((await engine.auth.describe()).enabled).toBe(true);
    await engine.client().put("k", "own");
  });

  it("allows anonymous requests after `auth disable`", async () => {
    await runs("auth", "disable", ...asRoot);
    await runs("put", "k", "w");
    expect(await runs("auth", "status", "--json")).toContain('"enabled":false');
  });
});

it("users are shared between the etcd API and the native API, even users with unusual names", async () => {
  const dataDir = join(folder, "etcd");
  // d-engine's own clients cannot create a user with this name.
  const user = "system:node/ä b";
  const listen = `127.0.0.1:${await freePort()}`;
  await using engine = await EmbeddedEngine.start({ dataDir, listen, etcd: true });
  const ask = async (path: string, body: object): Promise<unknown> => {
    const request = { method: "POST", body: JSON.stringify(body) };
    return await (await fetch(`http://${listen}/v3/auth/${path}`, request)).json();
  };
  await ask("user/add", { name: user, password: "first" });
  await ask("role/add", { name: "root" });
  const { auth } = engine;
  await auth.grantRole(user, "root");
  await auth.setPassword(user, "second");
  expect(await auth.describe()).toMatchObject({
    users: [{ name: user, roles: ["root"] }],
    roles: [],
  });
  await expect(auth.addUser("c d")).rejects.toMatchObject({ code: "INVALID_REQUEST" });
  await auth.enable();
  await using client = await connect([listen], { user, password: "second" });
  await client.put("a", "1");
  expect(await ask("authenticate", { name: user, password: "second" })).toHaveProperty("token");
  expect(await ask("authenticate", { name: user, password: "first" })).toMatchObject({ code: 3 });
});
