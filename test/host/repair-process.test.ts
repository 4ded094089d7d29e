// @group processes
import { spawnSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { runCli } from "../../src/cli/run-cli.ts";
import { EmbeddedEngine } from "../../src/index.ts";
import { CLI, NodeProcess } from "../../tools/harness/index.ts";
import { capture } from "./captured-io.ts";
import { anotherUser } from "./shared-processes.ts";
import { threeEngines } from "./three-engines.ts";

async function run(...args: readonly string[]) {
  const { io, result } = capture();
  return { code: await runCli(args, io), ...result() };
}

/** Extracts the arguments of each command suggested in `text`, in order. */
function commandsIn(text: string): string[][] {
  const lines = text.split("\n").filter((line) => line.startsWith("  d-engine "));
  return lines.map((line) => line.trim().split(" ").slice(1));
}

it("recovers a damaged member with the commands that d-engine repair prints", async () => {
  const folder = mkdtempSync(join(tmpdir(), "repair-member-"));
  const directories = ["1", "2", "3"].map((name) => join(folder, name));
  await using cluster = await threeEngines(directories);
  const client = cluster.engines[0]!.client();
  await cluster.leader();
  for (let i = 0; i < 20; i++) await client.put(`k${i}`, `value-${i}`);
  await cluster.engines[2]!.close();
  const log = join(directories[2]!, "log", "0000000000000001.log");
  const bytes = readFileSync(log);
  bytes[bytes.indexOf("value-7")]! ^= 1;
  writeFileSync(log, bytes);

  const dataDir = ["--data-dir", directories[2]!];
  const accepted = await run("repair", ...dataDir, "--apply", "--accept-data-loss");
  expect(accepted.code).toBe(1);
  expect(accepted.err).toMatch(/this member has lost log entries and must join its cluster again/);
  const examined = await run("repair", ...dataDir);
  expect(examined).toMatchObject({ code: 3, err: "" });
  const [remove, reset, start] = commandsIn(examined.out);
  expect(await run(...remove!, "--timeout", "30000")).toMatchObject({ code: 0, err: "" });
  expect(await run(...reset!)).toMatchObject({ code: 0, err: "" });
  const node = new NodeProcess(start!);
  try {
    await node.ready();
    const members = async () => {
      const all = await client.listMembers();
      return all.filter(({ status }) => status === "active").map(({ id }) => id);
    };
    await expect.poll(members, { timeout: 40_000, interval: 20 }).toEqual([1, 2, 3]);
    const asked = ["--endpoints", cluster.addresses[2]!, "--timeout", "30000"];
    expect(await run("get", "k7", ...asked)).toMatchObject({ code: 0, out: "value-7\n" });
  } finally {
    await node.kill("SIGKILL");
    rmSync(folder, { recursive: true, force: true });
  }
}, 240_000);

it("recovers a removed node with the commands that d-engine repair prints", async () => {
  const folder = mkdtempSync(join(tmpdir(), "repair-removed-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const directories = ["1", "2", "3"].map((name) => join(folder, name));
  await using cluster = await threeEngines(directories);
  const leader = await cluster.leader();
  await leader.client().put("k", "v");
  const removed = await cluster.follower();
  const at = cluster.engines.indexOf(removed);
  await leader.admin.removeMember(at + 1);
  expect(await removed.closed).toMatchObject({ code: "NODE_REMOVED" });
  await removed.close();

  const dataDir = ["--data-dir", directories[at]!];
  const examined = await run("repair", ...dataDir);
  expect(examined).toMatchObject({ code: 3, err: "" });
  expect(examined.out).toContain(`node ${at + 1} was removed from its cluster`);
  const salvaged = await run("repair", ...dataDir, "--salvage", join(folder, "backup"));
  expect(salvaged).toMatchObject({ code: 0, err: "" });
  const [reset, start] = commandsIn(examined.out.replace("HOST:PORT", cluster.addresses[at]!));
  expect(await run(...reset!)).toMatchObject({ code: 0, err: "" });
  const node = new NodeProcess(start!);
  try {
    await node.ready();
    const members = async () => (await leader.client().listMembers()).map(({ id }) => id);
    await expect.poll(members).toEqual([1, 2, 3]);
  } finally {
    await node.kill("SIGKILL");
  }
}, 240_000);

// File modes do not restrict root.
const user = anotherUser();

it.skipIf(process.platform === "win32" || (process.getuid?.() === 0 && user === undefined))(
  "reports a log segment that the user has no permission to write (needs a Unix user besides root who can read the checkout)",
  async () => {
    const dataDir = mkdtempSync(join(tmpdir(), "repair-denied-"));
    onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }));
    await (await EmbeddedEngine.start({ dataDir, segmentBytes: 4 << 20 })).close();
    const paths = ["", ...readdirSync(dataDir, { recursive: true, encoding: "utf8" })];
    if (user !== undefined)
      for (const path of paths) chownSync(join(dataDir, path), user.uid, user.gid);
    chmodSync(join(dataDir, "log", "0000000000000001.log"), 0o400);
    const repair = (...args: readonly string[]) =>
      spawnSync(process.execPath, [CLI, "repair", "-d", dataDir, ...args], {
        ...user,
        encoding: "utf8",
      });

    const examined = repair();
    expect(examined).toMatchObject({ status: 3, stderr: "" });
    expect(examined.stdout).toMatch(
      /blocked {4}log\/0+1\.log: this user lacks read or write access/,
    );
    expect(repair("--apply")).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("EACCES"),
    });
  },
);
