// @group processes
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { runCli } from "../../src/cli/run-cli.ts";
import { systemClock } from "../../src/client/api/system-clock.ts";
import { nodeChannel } from "../../src/client/connections/default-ports.ts";
import { EtcdClient, RevisionFeed } from "../../src/etcd/index.ts";
import { EmbeddedEngine } from "../../src/index.ts";
import { Auth, KV, Lease } from "../../src/wire/proto/etcd.ts";
import { freePort, NodeProcess } from "../../tools/harness/index.ts";
import type { EtcdLike } from "../etcd/bed.ts";
import { plain } from "../etcd/comparable.ts";
import { EtcdChannel } from "../etcd/etcd-channel.ts";
import { EtcdProcess, hasEtcd, hasReference } from "../etcd/etcd-process.ts";
import { type Captured, capture } from "./captured-io.ts";

/** A lease ID of the size that etcd generates. */
const leaseId = 0x694d_95ab_12cd_34efn;
const everything = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

/** The migration source: real etcd if installed, otherwise an engine that serves the etcd API. */
interface Old extends EtcdLike, AsyncDisposable {
  readonly address: string;
}

let directory: string;
let listen: string;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), "etcd-import-"));
  listen = `127.0.0.1:${await freePort()}`;
});

afterEach(() => rmSync(directory, { recursive: true, force: true }));

async function startOld(): Promise<Old> {
  if (hasEtcd) return await EtcdProcess.start();
  const at = `127.0.0.1:${await freePort()}`;
  const engine = await EmbeddedEngine.start({
    ...{ dataDir: join(directory, "old"), listen: at, etcd: true },
  });
  const channel = new EtcdChannel(nodeChannel(at, { answerBytesMax: -1 }));
  const dispose = async (): Promise<void> => {
    channel.close();
    await engine.close();
  };
  return Object.assign(channel, { address: at, [Symbol.asyncDispose]: dispose });
}

/** Starts a command that runs until `stop` is called. */
function begin(...args: string[]): { result(): Captured; stop(): Promise<number> } {
  const stop = new AbortController();
  const { io, result } = capture();
  const running = runCli(args, { ...io, ended: stop.signal });
  return {
    result,
    stop: async () => {
      stop.abort();
      return await running;
    },
  };
}

async function run(...args: string[]): Promise<Captured & { readonly code: number }> {
  const { io, result } = capture();
  const code = await runCli(args, io);
  return { code, ...result() };
}

const contentOf = async (side: EtcdLike) => plain(await side.ask(KV.method.range, everything));
async function leasesOf(side: EtcdLike): Promise<readonly string[]> {
  const expected = await side.ask(Lease.method.leaseLeases, {});
  if (!("answer" in expected)) throw new Error(expected.text);
  return expected.answer.leases.map(({ ID }) => `${ID}`).sort();
}

/** Writes a realistic mix of puts, deletes, transactions and leased keys. */
async function write(side: EtcdLike, count: number, names: string): Promise<void> {
  const key = (n: number) => Buffer.from(`${names}/${n % 7}`);
  for (let n = 0; n < count; n++) {
    const value = Buffer.from(`${n}`);
    if (n % 5 === 0) await side.ask(KV.method.deleteRange, { key: key(n + 1) });
    const lease = n % 11 === 0 ? leaseId : 0n;
    const puts = [0, 1].map((more) => ({
      request: { case: "requestPut" as const, value: { key: key(n + more), value, lease } },
    }));
    await side.ask(KV.method.txn, { success: puts });
  }
}

describe("d-engine etcd import", () => {
  it("copies etcd and mirrors its changes until the switchover", async () => {
    await using old = await startOld();
    await old.ask(Lease.method.leaseGrant, { ID: leaseId, TTL: 600n });
    await write(old, 20, "before");
    const dataDir = join(directory, "new");
    const address = `http://${old.address}`;
    const moving = begin(
      "etcd",
      "import",
      "--from",
      address,
      "--data-dir",
      dataDir,
      "--to",
      listen,
    );
    await expect.poll(() => moving.result().out).toContain("start it with: d-engine start");
    expect(moving.result().out).toContain(`--listen ${listen}`);
    // The import has already received the revisions that etcd compacts here.
    await write(old, 10, "between");
    await old.ask(KV.method.compact, { revision: 30n });
    await using engine = await EmbeddedEngine.start({ dataDir, listen, etcd: true });
    await old.ask(Lease.method.leaseGrant, { ID: -5n, TTL: 600n });
    await Promise.all(["a", "b", "c"].map((names) => write(old, 40, names)));
    expect(await moving.stop()).toBe(0);
    const channel = new EtcdChannel(nodeChannel(engine.address!, { answerBytesMax: -1 }));
    expect(await contentOf(channel)).toEqual(await contentOf(old));
    expect(await leasesOf(channel)).toEqual(await leasesOf(old));

    // A second run resumes where the first ended, unless the node was written to in between.
    await write(old, 3, "after");
    const again = ["etcd", "import", "--from", address, "--to", listen, "--once"];
    expect(await run(...again)).toMatchObject({ code: 0, out: /all of etcd/ });
    expect(await contentOf(channel)).toEqual(await contentOf(old));
    await engine.client().put("stranger", "");
    const expected = { code: 1, err: expect.stringContaining("another client has written") };
    expect(await run(...again)).toMatchObject(expected);
    channel.close();
  });

  it("imports a snapshot that survives an export round trip, and rejects a corrupt snapshot", async () => {
    const [first, second] = [join(directory, "first.db"), join(directory, "second.db")];
    {
      await using engine = await EmbeddedEngine.start({
        ...{ dataDir: join(directory, "old"), listen, etcd: true },
      });
      await engine.client().put("k", "1");
      await engine.client().put("k", "2");
      await engine.client().delete("k");
      await engine.client().put("l", "3");
      const saved = await run("etcd", "export", first, "--endpoints", listen, "--json");
      expect(JSON.parse(saved.out)).toMatchObject({ keys: 1, revision: 4 });
    }
    const dataDir = join(directory, "new");
    expect(await run("etcd", "import", "--from", first, "--data-dir", dataDir)).toMatchObject({
      code: 0,
      out: expect.stringContaining("1 keys and 0 leases of etcd, at revision 4"),
    });
    expect(await run("etcd", "export", second, "--data-dir", dataDir)).toMatchObject({ code: 0 });
    const bytes = readFileSync(first);
    expect(readFileSync(second).equals(bytes)).toBe(true);

    bytes[20_000]! ^= 1;
    writeFileSync(second, bytes);
    const other = join(directory, "other");
    expect(await run("etcd", "import", "--from", second, "--data-dir", other)).toMatchObject({
      code: 1,
      err: expect.stringContaining("checksum mismatch in"),
    });
    expect(existsSync(other)).toBe(false);

    writeFileSync(second, readFileSync(first).subarray(0, -1));
    const refusals = {
      [second]: "it was truncated or extended",
      [directory]: "not a regular file",
    };
    for (const [from, reason] of Object.entries(refusals)) {
      const { err } = await run("etcd", "import", "--from", from, "--data-dir", other);
      expect(err).toContain(reason);
    }
  });

  it.runIf(hasReference)(
    "logs in again when a change of users outdates its JWT (needs npm run etcd-reference)",
    async () => {
      const key = join(directory, "jwt.key");
      writeFileSync(key, "0123456789abcdef0123456789abcdef");
      const flag = `--auth-token=jwt,priv-key=${key},sign-method=HS256`;
      await using old = await EtcdProcess.startReference(flag);
      const user = { name: "root", password: "secret" };
      await old.ask(Auth.method.userAdd, user);
      await old.ask(Auth.method.userGrantRole, { user: "root", role: "root" });
      await old.ask(Auth.method.authEnable, {});
      const asRoot = async () => {
        const login = await old.ask(Auth.method.authenticate, user);
        if (!("answer" in login)) throw new Error(login.text);
        return old.as(login.answer.token);
      };
      const client = new EtcdClient({
        ...{ name: "etcd", endpoints: [old.address], user, clock: systemClock },
        openChannel: (address) => nodeChannel(address, { answerBytesMax: -1 }),
      });
      onTestFinished(() => client.close());
      expect(await client.revision()).toBe(1);
      await (await asRoot()).ask(Auth.method.roleAdd, { name: "one" });
      expect(await client.revision()).toBe(1);

      // etcd refuses a watch with a response, not with a status.
      await (await asRoot()).ask(Auth.method.roleAdd, { name: "two" });
      await (await asRoot()).ask(KV.method.put, { key: Buffer.from("k") });
      const feed = new RevisionFeed(client, systemClock, 2);
      onTestFinished(() => feed.close());
      await expect.poll(() => feed.take(1, 100)).toMatchObject([{ number: 2 }]);
    },
  );

  it.runIf(hasReference)(
    "prints a command that starts a node with everything (needs npm run etcd-reference)",
    async () => {
      await using old = await EtcdProcess.startReference("--max-request-bytes=8000000");
      const large = { key: Buffer.alloc(10_000, "k"), value: Buffer.alloc(3_000_000) };
      await old.ask(KV.method.put, large);
      const { out } = await run(
        ...["etcd", "import", "--once", "--from", old.address, "--node-id", "2"],
        ...["--data-dir", join(directory, "it's $new"), "--initial-cluster", `2=${listen}`],
      );
      const [, flags] = /start it with: d-engine (.*)/.exec(out) ?? [];
      const node = new NodeProcess([], { prefix: ["sh", "-c", `exec "$0" "$1" ${flags}`] });
      const channel = new EtcdChannel(nodeChannel(listen, { answerBytesMax: -1 }));
      try {
        const rewritten = async () => "answer" in (await channel.ask(KV.method.put, large));
        await expect.poll(rewritten, { timeout: 40_000 }).toBe(true);
        const found = await channel.ask(KV.method.range, { key: large.key, keysOnly: true });
        expect(found).toMatchObject({ answer: { kvs: [{ createRevision: 2n, version: 2n }] } });
      } finally {
        channel.close();
        await node.kill("SIGKILL");
      }
    },
  );
});
