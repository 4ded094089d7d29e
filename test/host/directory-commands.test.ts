// @group processes
import { existsSync, readFileSync } from "node:fs";
import { Socket } from "node:net";
import { join } from "node:path";
import type { Command } from "commander";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { buildProgram, runCli } from "../../src/cli/run-cli.ts";
import { EmbeddedEngine, SharedEngine } from "../../src/index.ts";
import { freePort, removeInUse } from "../../tools/harness/index.ts";
import { capture } from "./captured-io.ts";
import { command, filesIn, scratchFolder, small } from "./engine-processes.ts";
import { threeEngines } from "./three-engines.ts";

async function run(args: readonly string[], stdin = "") {
  const { io, result } = capture(stdin, { D_ENGINE_NEW_PASSWORD: "secret" });
  return { code: await runCli(args, io), ...result() };
}

/** Creates a data directory with one key and no running engine. */
async function stoppedDirectory(): Promise<string> {
  const dataDir = join(scratchFolder(), "data");
  await using engine = await EmbeddedEngine.start(dataDir, small);
  await engine.client().put("key", "value");
  return dataDir;
}

function hostOf(dataDir: string): number | undefined {
  const path = join(dataDir, "lock/holder");
  return existsSync(path) ? JSON.parse(readFileSync(path, "utf8")).pid : undefined;
}

describe.skipIf(process.platform === "win32")(
  "a command with --data-dir (needs Unix signals and sockets)",
  () => {
    it.each([
      {
        owner: "an EmbeddedEngine",
        start: (dataDir: string) => EmbeddedEngine.start(dataDir, small),
      },
      { owner: "a SharedEngine", start: (dataDir: string) => SharedEngine.start(dataDir, small) },
    ])(
      "hands the directory over to $owner each time one starts, and continues as a guest process",
      async ({ start }) => {
        const dataDir = await stoppedDirectory();
        const watch = command("watch", "key", "--progress", "--data-dir", dataDir);
        await watch.says(/progress/);
        for (const value of ["first", "second"]) {
          await expect.poll(() => hostOf(dataDir)).toBe(watch.child.pid);
          await using engine = await start(dataDir);
          expect(hostOf(dataDir)).toBe(process.pid);
          await engine.client().put("key", value);
          await watch.says(new RegExp(value));
        }
      },
    );

    it("hands the directory over to `d-engine start` and keeps the lock that it holds", async () => {
      const dataDir = await stoppedDirectory();
      const job = [process.execPath, "-e", "console.log('working'); setInterval(() => {}, 1000)"];
      const lock = await command("lock", "job", "--data-dir", dataDir, "--", ...job).says(
        /working/,
      );
      const address = `127.0.0.1:${await freePort()}`;
      await command("start", "--data-dir", dataDir, "--listen", address).ready();
      const second = command(
        "lock",
        "job",
        "--wait",
        "200ms",
        "--endpoints",
        address,
        "--",
        "true",
      );
      expect(await second.exited).toMatchObject({ status: 1 });
      expect(await lock.kill("SIGTERM")).toMatchObject({ status: 143 });
    });

    it("stops its child process and reports the cause when the directory is deleted", async () => {
      const dataDir = await stoppedDirectory();
      const job = [process.execPath, "-e", "console.log('working'); setInterval(() => {}, 1000)"];
      const lock = await command(
        "lock",
        "job",
        "--ttl",
        "10m",
        "--data-dir",
        dataDir,
        "--",
        ...job,
      ).says(/working/);
      const watch = await command("watch", "key", "--progress", "--data-dir", dataDir).says(
        /progress/,
      );
      removeInUse(dataDir);
      const stderr = expect.stringContaining("was deleted");
      expect(await lock.exited).toMatchObject({ status: 5, stderr });
      expect(await watch.exited).toMatchObject({ status: 1, stderr });
    });

    it("does not act as the cluster member whose directory it opens", async () => {
      const directories = [1, 2, 3].map((id) => join(scratchFolder(), String(id)));
      await using cluster = await threeEngines(directories);
      await (await cluster.leader()).client().put("key", "value");
      const follower = await cluster.follower();
      const dataDir = directories[follower.identity.nodeId - 1]!;
      await cluster[Symbol.asyncDispose]();
      const dialed = vi.spyOn(Socket.prototype, "connect");
      onTestFinished(() => dialed.mockRestore());

      expect(await run(["get", "key", "--data-dir", dataDir, "--timeout", "300"])).toMatchObject({
        code: 1,
        err: expect.stringContaining("whose node is not running"),
      });
      const backup = join(scratchFolder(), "backup");
      const save = ["snapshot", "save", backup, "--consistency", "eventual", "--data-dir", dataDir];
      expect(await run(save)).toMatchObject({ code: 0 });
      expect(
        (dialed.mock.calls.flat(2) as { port?: number }[]).filter((options) => options?.port),
      ).toEqual([]);
    });

    it("can be any command that accepts --endpoints", async () => {
      const absent = join(scratchFolder(), "absent");
      const leaves = (parent: Command): Command[] =>
        parent.commands.flatMap((child) => (child.commands.length > 0 ? leaves(child) : [child]));
      const remote = leaves(buildProgram(capture().io, async () => undefined)).filter(
        ({ options }) => options.some(({ long }) => long === "--endpoints"),
      );
      expect(remote.length).toBeGreaterThan(35);
      const samples = new Map([
        ["host:port", "127.0.0.1:1"],
        ["file", join(scratchFolder(), "file")],
        ["right", "read"],
        ["time", "5s"],
      ]);
      for (const leaf of remote) {
        const names = leaf.parent?.parent ? [leaf.parent.name(), leaf.name()] : [leaf.name()];
        const args = leaf.registeredArguments.map(
          (argument) => samples.get(argument.name()) ?? "1",
        );
        const extra = { cas: ["--absent"], txn: [] }[names.join(" ")] ?? [];
        const given = [...names, "--endpoints", "127.0.0.1:1", "--data-dir", absent, ...extra];
        const { err } = await run(
          [...given, ...(leaf.name() === "txn" ? [] : args)],
          "\nput key value\n",
        );
        expect.soft(err, names.join(" ")).toContain(`no data found in ${absent}`);
        if (names[0] === "import") expect.soft(err).toContain("application only after the import");
      }
      expect(existsSync(absent)).toBe(false);
    });

    it("reports the directory's status without modifying the directory", async () => {
      const dataDir = await stoppedDirectory();
      const status = ["status", "--data-dir", dataDir, "--endpoints", "127.0.0.1:1"];
      const before = filesIn(dataDir);
      expect(await run(status)).toMatchObject({ code: 1, out: expect.stringContaining(dataDir) });
      expect(filesIn(dataDir)).toEqual(before);
      await using _engine = await EmbeddedEngine.start(dataDir, small);
      expect(await run(status)).toMatchObject({
        code: 0,
        out: expect.stringMatching(/^leader +node 1/),
      });
      await command(...status, "--watch").says(/node 1 leads/);
    });
  },
);
