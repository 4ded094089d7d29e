// @group processes
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { readEtcdFile } from "../../../src/cli/etcd/copy.ts";
import { opener } from "../../../src/cli/etcd/source.ts";
import { runCli } from "../../../src/cli/run-cli.ts";
import { systemClock } from "../../../src/client/api/system-clock.ts";
import { EtcdClient, snapshotPieces } from "../../../src/etcd/index.ts";
import { Auth, KV, Lease, Permission_Type } from "../../../src/wire/proto/etcd.ts";
import type { EtcdLike } from "../../etcd/bed.ts";
import { EtcdProcess, hasEtcd } from "../../etcd/etcd-process.ts";
import { capture } from "../captured-io.ts";
import { bytes, http, ServeBed } from "../etcd-serve/serve-bed.ts";

async function run(...args: string[]) {
  const { io, result } = capture();
  return { code: await runCli(args, io), ...result() };
}

/** Adds a key with a lease, a root, and a user that may read the key. Turns authentication on. */
async function fill(store: EtcdLike): Promise<void> {
  await store.ask(Lease.method.leaseGrant, { ID: 77n, TTL: 600n });
  await store.ask(KV.method.put, { key: bytes("key"), value: bytes("v"), lease: 77n });
  for (const name of ["root", "app"]) {
    await store.ask(Auth.method.userAdd, { name, password: `secret of ${name}` });
    await store.ask(Auth.method.roleAdd, { name });
    await store.ask(Auth.method.userGrantRole, { user: name, role: name });
  }
  const perm = { permType: Permission_Type.READ, key: bytes("key") };
  await store.ask(Auth.method.roleGrantPermission, { name: "app", perm });
  expect(await store.ask(Auth.method.authEnable, {})).toHaveProperty("answer");
}

/** Does what `etcdctl snapshot save` does. */
async function save(address: string, file: string, { asRoot = true } = {}): Promise<string> {
  const user = asRoot ? { name: "root", password: "secret of root" } : undefined;
  const endpoints = [address.replace("http://", "")];
  const openChannel = opener(undefined);
  const etcd = new EtcdClient({ name: "etcd", endpoints, openChannel, user, clock: systemClock });
  const pieces: Uint8Array[] = [];
  for await (const piece of snapshotPieces(etcd, new AbortController().signal)) pieces.push(piece);
  etcd.close();
  writeFileSync(file, Buffer.concat(pieces));
  return file;
}

async function ownBackup(bed: ServeBed): Promise<string> {
  const { flags, clientUrl } = await bed.member("old");
  await bed.start(flags);
  await fill(bed.grpc(clientUrl));
  return await save(clientUrl, join(bed.folder, "own.db"));
}

async function post(url: string, request: object, token?: string) {
  const headers = token === undefined ? {} : { authorization: token };
  return JSON.parse((await http(url, { body: JSON.stringify(request), headers })).body);
}

/** Restores two members, logs in at one, and reads at the other. */
async function expectRestored(bed: ServeBed, file: string): Promise<void> {
  expect(await run("snapshot", "inspect", file)).toMatchObject({
    code: 0,
    out: expect.stringContaining("2 users, 2 with a password; authentication is on"),
  });
  const members = [await bed.member("a"), await bed.member("b")] as const;
  const cluster = members.map(({ peerUrl }, at) => `${at + 1}=${new URL(peerUrl).host}`);
  for (const [at, { name, flags }] of members.entries()) {
    const member = [`--node-id=${at + 1}`, `--initial-cluster=${cluster}`];
    const dataDir = `--data-dir=${join(bed.folder, name)}`;
    expect(await run("snapshot", "restore", file, dataDir, ...member)).toMatchObject({ code: 0 });
    await bed.start([...flags, "--heartbeat-interval=30", "--election-timeout=300"]);
  }
  const logIn = (password: string) =>
    post(`${members[0].clientUrl}/v3/auth/authenticate`, { name: "app", password });
  const read = (token?: string) =>
    post(`${members[1].clientUrl}/v3/kv/range`, { key: btoa("key"), serializable: true }, token);
  // A login needs a leader, which a busy machine can lose at any time.
  let token: string | undefined;
  await expect.poll(async () => ({ token } = await logIn("secret of app"))).toHaveProperty("token");
  await expect.poll(() => read(token)).toMatchObject({ kvs: [{ value: btoa("v"), lease: "77" }] });
  expect(Number((await read(token)).header.revision)).toBeGreaterThan(1e15);
  expect(await read()).not.toHaveProperty("kvs");
  await expect.poll(async () => (await logIn("wrong")).message).toMatch("authentication failed");
}

describe("a file from etcdctl snapshot save", () => {
  it("of d-engine is restored with its keys, leases and logins, unless it is damaged", async () => {
    await using bed = new ServeBed();
    const file = await ownBackup(bed);
    await expectRestored(bed, file);
    writeFileSync(file, readFileSync(file).subarray(0, -100));
    const refusal = await run("snapshot", "restore", file, `--data-dir=${join(bed.folder, "c")}`);
    expect(refusal).toMatchObject({ code: 1, err: expect.stringContaining("truncated") });
  });

  it.runIf(hasEtcd)(
    "of etcd is restored with its keys, leases and logins (needs etcd)",
    async () => {
      await using bed = new ServeBed();
      await using etcd = await EtcdProcess.start();
      await fill(etcd);
      await expectRestored(bed, await save(etcd.address, join(bed.folder, "etcd.db")));
    },
  );

  it.runIf(hasEtcd)(
    "does not bring back the logins from before a move to etcd (needs etcd)",
    async () => {
      await using bed = new ServeBed();
      await using etcd = await EtcdProcess.start(await ownBackup(bed));
      expect(await etcd.ask(Auth.method.userDelete, { name: "app" })).toHaveProperty("answer");
      const file = await save(etcd.address, join(bed.folder, "etcd.db"), { asRoot: false });
      const { auth } = (await readEtcdFile(file, { withLogins: true })).state;
      expect([auth.enabled, ...auth.users.keys()]).toEqual([false, "root"]);
    },
  );
});
