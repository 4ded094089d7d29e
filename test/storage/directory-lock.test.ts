// @group processes quick
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs/promises";
import { createServer, type Socket } from "node:net";
import * as os from "node:os";
import * as path from "node:path";
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import type { DirectoryLock } from "../../src/store/storage/file-system.ts";
import { lockDirectory } from "../../src/store/storage/node/directory-lock.ts";
import { localSystem } from "../../src/store/storage/node/local-system.ts";
import { judgeContender } from "../../src/store/storage/node/lock-contender.ts";
import { awaitHeartbeat, LockHeartbeat } from "../../src/store/storage/node/lock-heartbeat.ts";
import { livingHolder, lockHolder } from "../../src/store/storage/node/lock-holder.ts";
import { thisMachine } from "../../src/store/storage/node/this-machine.ts";

/** A process that simulates a lock holder by listening on its socket. */
const holderScript = `
  const server = require("net").createServer((s) => s.write(process.pid + "\\nheld\\n"));
  server.listen(process.argv[1], () => console.log("listening"));
`;

describe.skipIf(process.platform === "win32")(
  "lockDirectory (its stand-in holders use Unix sockets)",
  () => {
    let directory: string;
    let locks: DirectoryLock[];
    let children: ChildProcess[];

    beforeEach(async () => {
      directory = await fs.mkdtemp(path.join(os.tmpdir(), "d-engine-lock-"));
      locks = [];
      children = [];
    });

    afterEach(async () => {
      for (const child of children) child.kill("SIGKILL");
      for (const lock of locks) await lock.release();
      await fs.rm(directory, { recursive: true });
    });

    const sockets = async () => (await fs.readdir(directory)).filter((name) => name !== "holder");

    async function take(): Promise<"locked" | string | undefined> {
      const outcome = await lockDirectory(directory);
      if (outcome.kind === "held") return outcome.holder;
      locks.push(outcome.lock);
      return "locked";
    }

    async function otherProcess(name = "0000000000000000"): Promise<ChildProcess> {
      const child = spawn(process.execPath, ["-e", holderScript, path.join(directory, name)]);
      children.push(child);
      await once(child.stdout!, "data");
      return child;
    }

    async function kill(child: ChildProcess): Promise<void> {
      const exited = once(child, "exit");
      child.kill("SIGKILL");
      await exited;
    }

    it("refuses a second lock in the same process and names the holder", async () => {
      expect(await take()).toBe("locked");
      expect(await take()).toBe(`process ${process.pid}`);
    });

    it("succeeds after a release, which leaves no files behind", async () => {
      for (let round = 0; round < 3; round++) {
        expect(await take()).toBe("locked");
        await locks[round]!.release();
        await locks[round]!.release();
      }
      expect(await fs.readdir(directory)).toEqual([]);
    });

    it.each([
      { name: "a lower", id: "0000000000000000" },
      { name: "a higher", id: "ffffffffffffffff" },
    ])("fails while another process with $name ID holds the lock", async ({ id }) => {
      const child = await otherProcess(id);
      expect(await take()).toBe(`process ${child.pid}`);
      expect(await fs.readdir(directory)).toEqual([id]);
    });

    it("succeeds after the holder is killed with SIGKILL", async () => {
      const child = await otherProcess();
      expect(await take()).not.toBe("locked");
      await kill(child);
      expect(await sockets()).toHaveLength(1);
      expect(await take()).toBe("locked");
      expect(await sockets()).toHaveLength(1);
    });

    describe.runIf(process.platform === "linux")("beside the socket of a killed holder", () => {
      const lock = "f".repeat(16);
      const write = (name: string, record: object) =>
        fs.writeFile(path.join(directory, name), JSON.stringify({ ...record, sinceMs: 1 }));

      async function killHolder(machine?: string): Promise<number | undefined> {
        const killed = await otherProcess(lock);
        machine ??= (await thisMachine(localSystem)).id;
        await write("holder", { pid: killed.pid, machine, lock });
        await kill(killed);
        return killed.pid;
      }

      it("names the killed process until a process of 0.2.0 has taken over", async () => {
        const killed = await killHolder();
        expect(await lockHolder(directory)).toMatchObject({ pid: killed });
        const { pid } = await otherProcess();
        await write("holder.json", { pid });
        expect(await lockHolder(directory)).toMatchObject({ pid });
        expect(await livingHolder(directory, localSystem)).toMatchObject({ pid });
      });

      it("names no holder after a takeover by 0.1.0, which writes no record", async () => {
        await killHolder();
        await otherProcess();
        expect(await lockHolder(directory)).toBeUndefined();
      });

      it("still names a holder on another machine, whose socket only looks dead", async () => {
        const pid = await killHolder("elsewhere");
        await otherProcess();
        expect(await lockHolder(directory)).toMatchObject({ pid, isHere: false });
      });
    });

    it("names a living holder while another process contends for the lock", async () => {
      expect(await take()).toBe("locked");
      await otherProcess();
      expect(await lockHolder(directory)).toMatchObject({ pid: process.pid });
    });

    it("fails while the holder is suspended", async () => {
      const child = await otherProcess();
      child.kill("SIGSTOP");
      expect(await take()).not.toBe("locked");
      child.kill("SIGCONT");
    });

    async function listen(name: string, accept: (socket: Socket) => void) {
      const server = createServer(accept);
      onTestFinished(() => void server.close());
      await once(server.listen(path.join(directory, name)), "listening");
    }

    it("fails while the holder drops connections silently, as it does on EMFILE", async () => {
      await listen("f".repeat(16), (socket) => socket.destroy());
      expect(await take()).toBeUndefined();
      expect(await sockets()).toEqual(["f".repeat(16)]);
    });

    it.each([
      { when: "its process exists", exists: true, flock: false, ageMs: 0, kind: "held" },
      { when: "its process is gone", exists: false, flock: false, ageMs: 0, kind: "locked" },
      {
        when: "it held the flock that we now hold",
        exists: true,
        flock: true,
        ageMs: 0,
        kind: "locked",
      },
      { when: "the machine has rebooted", exists: true, flock: false, ageMs: 1e12, kind: "locked" },
    ])(
      "returns $kind on macOS if the holder refuses connections and $when",
      async ({ exists, flock, ageMs, kind }) => {
        await kill(await otherProcess());
        const record = {
          machine: (await thisMachine()).id,
          pid: 4242,
          lock: "0".repeat(16),
          flock,
        };
        await fs.writeFile(path.join(directory, "holder"), JSON.stringify(record));
        const written = new Date(Date.now() - ageMs);
        await fs.utimes(path.join(directory, "holder"), written, written);
        const outcome = await lockDirectory(directory, {
          system: { ...localSystem, platform: "darwin", processExists: () => exists },
          takeKernelLock: async () => ({ hasFlock: flock, release: () => undefined }),
        });
        if (outcome.kind === "locked") locks.push(outcome.lock);
        expect(outcome.kind).toBe(kind);
      },
    );

    describe("with a short-lived holder, such as a CLI command", () => {
      async function takeTemporarily(): Promise<string> {
        const outcome = await lockDirectory(directory, { onYield: () => void locks[0]!.release() });
        if (outcome.kind === "locked") locks.push(outcome.lock);
        return outcome.kind;
      }

      it("yields the lock to an engine, but not to another short-lived holder", async () => {
        expect([await takeTemporarily(), await takeTemporarily()]).toEqual(["locked", "held"]);
        expect(await take()).toBe("locked");
      });
    });

    it("has exactly one winner among concurrent contenders, despite files left by dead contenders", async () => {
      await kill(await otherProcess("0123456789abcdef"));
      await fs.writeFile(path.join(directory, "fedcba9876543210.tmp"), "");
      for (let round = 0; round < 40; round++) {
        const outcomes = await Promise.all(Array.from({ length: 12 }, () => take()));
        expect(outcomes.filter((outcome) => outcome === "locked")).toHaveLength(1);
        expect(await sockets()).toHaveLength(1);
        await locks.pop()!.release();
      }
    });

    it("fails promptly if the lock is held, whichever random IDs the contenders choose", {
      timeout: 4_000,
    }, async () => {
      expect(await take()).toBe("locked");
      for (let attempt = 0; attempt < 12; attempt++) {
        expect(await take()).toBe(`process ${process.pid}`);
      }
    });

    it("works in a directory whose path exceeds the socket path limit", async () => {
      const deep = path.join(directory, "x".repeat(120), "y".repeat(120));
      await fs.mkdir(deep, { recursive: true });
      const outcome = await lockDirectory(deep);
      expect(outcome.kind).toBe("locked");
      if (outcome.kind === "locked") locks.push(outcome.lock);
      expect((await lockDirectory(deep)).kind).toBe("held");
    });

    it("rejects with the system error if the directory does not exist", async () => {
      await expect(lockDirectory(path.join(directory, "absent"))).rejects.toMatchObject({
        code: "ENOENT",
      });
    });

    it("names the other machine that holds the volume, as long as that machine is alive", async () => {
      const [here, there] = ["db-1", "db-2"].map((name) => ({ id: `boot of ${name}`, name }));
      const first = await lockDirectory(directory, { machine: here });
      if (first.kind !== "locked") throw new Error("failed to lock an empty directory");
      locks.push(first.lock);
      // From another machine, this machine's socket looks dead.
      for (const name of await fs.readdir(directory)) {
        if (name !== "holder") await fs.rename(path.join(directory, name), `${directory}.socket`);
      }
      expect(await lockDirectory(directory, { machine: there })).toEqual({
        kind: "held",
        holder: "a process on the machine db-1",
      });
      await fs.rm(`${directory}.socket`);
    });

    it("takes over from a machine whose heartbeat stopped long ago", async () => {
      const mark = path.join(directory, "holder.json");
      await fs.writeFile(mark, JSON.stringify({ id: "an earlier boot", name: "db-1", beats: 7 }));
      const longAgo = new Date(Date.now() - 60_000);
      await fs.utimes(mark, longAgo, longAgo);
      expect(await take()).toBe("locked");
    });

    it("does not wait longer for a silent machine whose clock was ahead", async () => {
      const [nowMs, tomorrowMs] = [Date.now(), Date.now() + 86_400_000];
      expect(await awaitHeartbeat(directory, { nowMs, lastMs: tomorrowMs }, 1)).toBeUndefined();
    });

    describe("in a directory that does not support sockets", () => {
      const elsewhere = () => lockDirectory(directory, { takesSockets: false });

      async function takeElsewhere(): Promise<"locked" | string | undefined> {
        const outcome = await elsewhere();
        if (outcome.kind === "held") return outcome.holder;
        locks.push(outcome.lock);
        return "locked";
      }

      /**
       * Writes a pointer file as another process would leave it. The socket it names may not exist.
       */
      async function pointer(to: string, changedMs = Date.now()): Promise<void> {
        const file = path.join(directory, "0123456789abcdef");
        await fs.writeFile(file, `${to}\n`);
        await fs.utimes(file, changedMs / 1_000, changedMs / 1_000);
      }

      it("has one holder at a time, and leaves nothing behind", async () => {
        expect(await takeElsewhere()).toBe("locked");
        const [name = ""] = await sockets();
        const socket = (await fs.readFile(path.join(directory, name), "utf8")).trim();
        expect((await fs.lstat(socket)).isSocket()).toBe(true);
        expect(await takeElsewhere()).toBe(`process ${process.pid}`);
        expect(await take()).toBe(`process ${process.pid}`);
        await locks[0]!.release();
        expect(await fs.readdir(directory)).toEqual([]);
        await expect(fs.lstat(path.dirname(socket))).rejects.toMatchObject({ code: "ENOENT" });
      });

      it("has exactly one winner among concurrent contenders", async () => {
        for (let round = 0; round < 10; round++) {
          const outcomes = await Promise.all(Array.from({ length: 8 }, () => takeElsewhere()));
          expect(outcomes.filter((outcome) => outcome === "locked")).toHaveLength(1);
          await locks.pop()!.release();
        }
      });

      it("succeeds immediately after the holder is killed with SIGKILL", async () => {
        const folder = await fs.mkdtemp(path.join(os.tmpdir(), "d-engine-"));
        const child = spawn(process.execPath, ["-e", holderScript, path.join(folder, "lock")]);
        children.push(child);
        await once(child.stdout!, "data");
        await pointer(path.join(folder, "lock"));
        expect(await takeElsewhere()).toBe(`process ${child.pid}`);
        await kill(child);
        expect(await takeElsewhere()).toBe("locked");
        await expect(fs.lstat(folder)).rejects.toMatchObject({ code: "ENOENT" });
      });

      it("respects a holder whose socket is not visible, as long as the holder's heartbeat continues", async () => {
        const here = await thisMachine();
        const mark = await LockHeartbeat.start(directory, {
          machine: here,
          lock: "0123456789abcdef",
          flock: false,
        });
        await pointer("/absent/lock");
        expect(await takeElsewhere()).toBe(`a process on the machine ${here.name}`);
        await mark.stop();
        await pointer("/absent/lock", Date.now() - 60_000);
        expect(await takeElsewhere()).toBe("locked");
      });

      it("does not treat a read error as proof that a holder with an invisible socket is gone", async () => {
        await pointer("/absent/lock");
        const failure = Object.assign(new Error("lstat"), { code: "EIO" });
        let lookups = 0;
        // The first lookup follows the pointer, and the second reads its age.
        const lstat = async (file: string) => {
          if (++lookups === 2) throw failure;
          return await fs.lstat(file);
        };
        const files = { ...localSystem.files, lstat: lstat as typeof fs.lstat };
        const [machine, system] = [await thisMachine(), { ...localSystem, files }];
        const contest = {
          directory,
          id: "f",
          machine,
          records: [],
          hasFlock: false,
          evicts: false,
        };
        await expect(judgeContender({ ...contest, system }, "0123456789abcdef")).rejects.toBe(
          failure,
        );
        expect(await sockets()).toEqual(["0123456789abcdef"]);
      });
    });
  },
);
