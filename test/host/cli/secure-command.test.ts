// @group processes
import { X509Certificate } from "node:crypto";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { runCli } from "../../../src/cli/run-cli.ts";
import { type ConnectOptions, connectLazily } from "../../../src/client/index.ts";
import { EmbeddedEngine, loadConfig } from "../../../src/index.ts";
import { freeAddresses } from "../../../tools/harness/index.ts";
import { capture } from "../captured-io.ts";
import { scratchFolder, small } from "../engine-processes.ts";

let [dataDir, out, first, second] = ["", "", "", ""];
let engine: EmbeddedEngine;

beforeEach(async () => {
  const folder = scratchFolder();
  [dataDir, out] = [join(folder, "data"), join(folder, "out")];
  [first = "", second = ""] = await freeAddresses(2);
  engine = await EmbeddedEngine.start(dataDir, small);
  onTestFinished(() => engine.close());
});

async function run(...args: readonly string[]) {
  const { io, result } = capture();
  return { code: await runCli([...args, "--data-dir", dataDir], io), ...result() };
}

const secure = (...addresses: readonly string[]) =>
  run("secure", ...addresses, "--out", out, "--install-dir", join(out, "node-1"));
const read = (name: string) => readFileSync(join(out, name), "utf8").trim();
const settingsOf = (id: number) => loadConfig({ file: join(out, `node-${id}`, "node.toml") });

async function restart(): Promise<void> {
  await engine.close();
  engine = await EmbeddedEngine.start(dataDir, { ...settingsOf(1), ...small });
}

describe("secure", () => {
  it("makes a node require TLS, a certificate and a login, which all outlast a renewal", async () => {
    await secure(first);
    const tls = { ca: read("ca.pem"), cert: read("client/cert.pem"), key: read("client/key.pem") };
    const [token, { clusterSecret }] = [read("root.token"), settingsOf(1)];
    await secure(first, second);
    expect(clusterSecret).toHaveLength(64);
    expect(settingsOf(2)).toMatchObject({ nodeId: 2, join: [first], clusterSecret });
    expect(read("client/cert.pem")).not.toBe(tls.cert);
    await restart();
    const put = async (options: ConnectOptions) => {
      await using client = connectLazily([first], options);
      await client.put("k", "v");
    };
    await put({ tls, token });
    await expect(put({ tls })).rejects.toMatchObject({ code: "UNAUTHENTICATED" });
    await expect(put({ token, timeoutMs: 300 })).rejects.toThrow();
    await expect(put({ token, timeoutMs: 300, tls: { ca: tls.ca } })).rejects.toThrow();
  });

  it("writes private files, and certificates for names and IPv6 addresses", async () => {
    await secure("shop.invalid:1", "[::1]:2");
    for (const name of readdirSync(out, { recursive: true, encoding: "utf8" })) {
      expect(statSync(join(out, name)).mode & 0o077, name).toBe(0);
    }
    expect(settingsOf(1)).toMatchObject({ listen: "0.0.0.0:1", advertise: "shop.invalid:1" });
    expect(new X509Certificate(read("node-1/cert.pem")).subjectAltName).toBe("DNS:shop.invalid");
    expect(new X509Certificate(read("node-2/cert.pem")).checkIP("::1")).toBe("::1");
  });

  it("changes nothing if its arguments are unusable", async () => {
    expect((await secure(first, first)).err).toContain("listed twice");
    expect((await secure("0.0.0.0:1")).err).toContain("cannot connect");
    expect((await run("secure", first, "--out", dataDir)).err).toContain("has other files");
    expect((await run("secure", first, "--out", import.meta.filename)).err).toContain(
      "cannot list",
    );
    expect(existsSync(out)).toBe(false);
    expect(await engine.auth.describe()).toMatchObject({ enabled: false, users: [] });
  });

  it("keeps the ids and the authority of a cluster", async () => {
    await secure(first, second);
    await restart();
    await run("member", "add", "2", second);
    expect((await secure(second, first)).err).toContain("must be number");
    expect((await secure(first)).err).toContain("must be number 2");
    expect((await run("secure", first, second, "--out", `${out}2`)).err).toContain("first run");
    await secure(first, second);
    expect(settingsOf(1).join).toEqual([second]);
  });
});

it("administers a secured cluster through the directory of a follower", async () => {
  await secure(first, second);
  await restart();
  await run("member", "add", "2", second);
  dataDir = scratchFolder();
  await using follower = await EmbeddedEngine.start(dataDir, { ...settingsOf(2), ...small });
  await follower.client().put("k", "v");
  const commands = [
    "user add w --no-password --queue a",
    "role get w",
    "member promote 2",
    "ls",
    "compact",
    "status",
    "verify",
    "space",
    "auth enable",
    `snapshot save ${out}/b`,
    `secure ${first} ${second} --out ${out}`,
    "leader transfer 2",
  ];
  for (const command of commands) {
    expect.soft(await run(...command.split(" ")), command).toMatchObject({ code: 0, err: "" });
  }
});

describe("permissions by name", () => {
  const add = (...flags: readonly string[]) =>
    run("user", "add", "w", "--new-token-file", join(out, "token"), ...flags);

  it("are granted, shown and revoked", async () => {
    await add("--queue", "a/b", "--queue", "c", "--key-prefix", "k/");
    await run("role", "grant-permission", "w", "read", "--only-one", "c");
    await run("role", "revoke-permission", "w", "--queue", "c");
    expect((await run("role", "get", "w")).out).toBe(
      "readwrite\tqueue a/b\nread\tonly-one c\nreadwrite\tfrom k/ up to k0\n",
    );
    expect((await run("user", "get", "w")).out).toBe("w\troles w\tno password\ttokens first\n");
    expect((await add()).err).toContain("choose a new file");
    expect((await run("role", "grant-permission", "w", "read")).code).toBe(2);
    expect(
      (await run("role", "grant-permission", "w", "read", "--queue", "c", "--prefix")).code,
    ).toBe(2);
  });

  it("leave nothing behind if user add fails", async () => {
    const unwritable = join(dataDir, "identity.json", "token");
    expect((await add("--queue", "a", "--new-token-file", unwritable)).err).toContain(
      "cannot write",
    );
    expect((await add("--key-prefix", "")).err).toContain("is empty");
    await engine.auth.addRole("w");
    expect((await add("--queue", "a")).err).toContain('role "w" already exists');
    expect(await engine.auth.describe()).toMatchObject({ users: [], roles: [{ permissions: [] }] });
  });
});
