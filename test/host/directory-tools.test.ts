// @group processes
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  chownSync,
  cpSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { EmbeddedEngine } from "../../src/index.ts";
import { ROOT } from "../../tools/harness/index.ts";
import {
  command,
  filesIn,
  inNamespaces,
  scratchFolder,
  small,
  startedProcess,
  whyNoNamespaces,
} from "./engine-processes.ts";
import { anotherUser } from "./shared-processes.ts";

/** Creates a project folder with d-engine installed and `program` in `app.mjs`. */
function project(program: string): string {
  const folder = scratchFolder();
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(ROOT, join(folder, "node_modules", "d-engine"));
  writeFileSync(join(folder, "app.mjs"), `import { SharedEngine } from "d-engine";\n${program}`);
  return folder;
}

const heartbeats = (dataDir: string): number =>
  JSON.parse(readFileSync(join(dataDir, "lock/holder"), "utf8")).beats;

describe.skipIf(process.platform !== "linux")(
  "a data directory inside a project folder (needs Linux and its tools)",
  () => {
    it("changes no file that nodemon watches during heartbeats, takeovers and restarts", async () => {
      const dataDir = scratchFolder();
      const watched = () =>
        Object.entries(filesIn(dataDir)).filter(([name]) => /\.(json|[cm]?js)$/.test(name));
      const host = await startedProcess(dataDir);
      const before = watched();
      const guest = await startedProcess(dataDir);
      await expect.poll(() => heartbeats(dataDir)).toBeGreaterThan(1);
      await host.end("kill");
      await guest.call("put", "key", "value", 30_000);
      await guest.call("close");
      await (await startedProcess(dataDir)).end("exit");
      expect(watched()).toEqual(before);
    });

    it("does not cause `node --watch` to restart the program", async () => {
      const cwd = project(
        'await SharedEngine.start("./data"); console.log("up"); setInterval(() => {}, 1000);',
      );
      const watcher = spawn(process.execPath, ["--watch", "app.mjs"], { cwd });
      onTestFinished(async () => void (watcher.kill("SIGTERM") && (await once(watcher, "exit"))));
      let output = "";
      watcher.stdout.on("data", (text) => (output += text));
      await expect.poll(() => heartbeats(join(cwd, "data"))).toBeGreaterThan(1);
      expect(output).toBe("up\n");
    });

    it("is ignored by git, except for the user's own files", async () => {
      const folder = scratchFolder();
      const dataDir = join(folder, "data");
      await using engine = await EmbeddedEngine.start(dataDir, small);
      await engine.client().put("key", "value");
      const backup = join(scratchFolder(), "backup");
      await command("snapshot", "save", backup, "--data-dir", dataDir).exited;
      const restore = command(
        "snapshot",
        "restore",
        backup,
        "--data-dir",
        join(folder, "restored"),
      );
      expect(await restore.exited).toMatchObject({ status: 0 });
      writeFileSync(join(dataDir, "notes.txt"), "");
      const git = (...args: string[]) =>
        execFileSync("git", args, { cwd: folder, encoding: "utf8" });
      git("init", "--quiet");
      git("add", ".");
      expect(git("ls-files")).toBe("data/notes.txt\n");
    });

    it.each([
      { how: "idle", options: {} },
      { how: "exit", options: {} },
      { how: "exit", options: { kind: "threaded" } },
      { how: "idle", options: { settings: { inThread: true } } },
    ] as const)(
      "can be copied with fs.cp after the program ends ($how, $options)",
      async ({ how, options }) => {
        const folder = scratchFolder();
        const program = await startedProcess(join(folder, "data"), options);
        await program.call("put", "key", "value");
        await program.call("lock", "job");
        expect(await program.end(how)).toBe(0);
        cpSync(join(folder, "data"), join(folder, "copy"), { recursive: true });
        await using copy = await EmbeddedEngine.start(join(folder, "copy"), small);
        expect(await copy.client().getString("key")).toBe("value");
      },
    );

    it.each([
      { how: "exit", platform: "linux" },
      { how: "exit", platform: "darwin" },
      { how: "kill", platform: "darwin" },
    ] as const)(
      "has a guest process's lock released when that process ends ($how, $platform)",
      async ({ how, platform }) => {
        const dataDir = scratchFolder();
        const [host, guest] = [
          await startedProcess(dataDir, { platform }),
          await startedProcess(dataDir, { platform }),
        ];
        await guest.call("lock", "job");
        await guest.end(how);
        await host.call("lock", "job", 15_000);
        await expect
          .poll(() => readdirSync(join(dataDir, "lock")).filter((name) => name.endsWith(".guest")))
          .toHaveLength(1);
      },
    );

    it("fails to open with an error that blames the Node.js permission model, not the disk", () => {
      const cwd = project('await (await SharedEngine.start("./data")).close();');
      const flag = process.allowedNodeEnvironmentFlags.has("--permission")
        ? "--permission"
        : "--experimental-permission";
      const args = [flag, "--allow-fs-read=*", "--allow-fs-write=*", "app.mjs"];
      const { stderr } = spawnSync(process.execPath, args, { cwd, encoding: "utf8" });
      expect(stderr).toMatch(/EngineError: .* denied by the permission model/);
      expect(stderr).not.toContain("the disk");
    });
  },
);

describe.skipIf(process.platform !== "linux")(
  "a machine without a boot ID (needs Linux and its tools)",
  () => {
    it("is still recognized after both its host name and its clock have changed", async ({
      skip,
    }) => {
      skip(whyNoNamespaces() !== undefined, whyNoNamespaces());
      const dataDir = scratchFolder();
      const named = (name: string) =>
        inNamespaces(
          ["--mount", "--uts"],
          `mount -t tmpfs none /proc/sys/kernel/random && hostname ${name}`,
        );
      const machine = () => JSON.parse(readFileSync(join(dataDir, "lock/holder"), "utf8")).machine;
      const host = await startedProcess(dataDir, { wrapper: named("laptop.home") });
      const atHome = machine();
      const guest = await startedProcess(dataDir, {
        wrapper: named("laptop.office"),
        clockShiftMs: -3_600_000,
      });
      expect(await guest.call("hostPid")).toBe(host.pid);
      await host.end("kill");
      await guest.call("put", "key", "value", 30_000);
      expect(machine()).toBe(atHome);
    });
  },
);

const user = anotherUser();

describe.skipIf(user === undefined)("a script that runs as root (requires root privileges)", () => {
  function serviceFolder(): string {
    const folder = scratchFolder();
    chmodSync(folder, 0o755);
    chownSync(folder, user!.uid, user!.gid);
    return folder;
  }
  const ownedByRoot = (folder: string) =>
    readdirSync(folder, { recursive: true, encoding: "utf8" }).filter(
      (name) =>
        lstatSync(join(folder, name), { throwIfNoEntry: false })?.uid === 0 &&
        !name.endsWith(".tmp"),
    );

  it("chowns its files to the service user, who can then join and take over", async () => {
    const folder = serviceFolder();
    const dataDir = join(folder, "var", "data");
    const script = await startedProcess(dataDir, { settings: { snapshotEntries: 10 } });
    await script.call("lock", "job");
    for (let put = 0; put < 30; put++) await script.call("put", "key", "x".repeat(8_000));
    await script.call("saveSnapshot");
    await expect.poll(() => ownedByRoot(folder)).toEqual([]);

    const service = await startedProcess(dataDir, { user: user! });
    expect(await service.call("hostPid")).toBe(script.pid);
    await script.end("kill");
    await service.call("lock", "job", 15_000);
  });

  it("leaves no root-owned files, whether it is a CLI command or a guest process that is killed", async () => {
    const dataDir = serviceFolder();
    await (await startedProcess(dataDir, { user: user! })).end("kill");
    expect(await command("put", "key", "value", "--data-dir", dataDir).exited).toMatchObject({
      status: 0,
    });
    expect(await command("repair", "--data-dir", dataDir).exited).toMatchObject({ status: 0 });
    expect(ownedByRoot(dataDir)).toEqual([]);
    const service = await startedProcess(dataDir, { user: user! });
    const script = await startedProcess(dataDir);
    await script.call("lock", "job");
    await script.end("kill");
    await service.call("lock", "job", 15_000);
  });

  it("does not lock the service out by leaving a root-owned temporary file behind", async () => {
    const dataDir = serviceFolder();
    await (await startedProcess(dataDir, { user: user! })).end("exit");
    writeFileSync(join(dataDir, ".starts.tmp"), "", { mode: 0o600 });
    const service = await startedProcess(dataDir, { user: user! });
    expect(await service.call("put", "key", "value")).toBe(1);
  });
});
