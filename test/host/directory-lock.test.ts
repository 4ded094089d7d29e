// @group processes
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { createServer, Server, Socket } from "node:net";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { EmbeddedEngine, SharedEngine } from "../../src/index.ts";
import { removeInUse } from "../../tools/harness/index.ts";
import {
  engineProcess,
  inNamespaces,
  scratchFolder,
  small,
  startedProcess,
  whyNoNamespaces,
} from "./engine-processes.ts";

const locked = { code: "DATA_DIR_LOCKED" };

describe.skipIf(process.platform !== "linux")(
  "the lock on a data directory (needs Linux: ulimit, /proc and signals)",
  () => {
    it("stays with a host that has run out of file descriptors", async () => {
      const dataDir = scratchFolder();
      const host = await startedProcess(dataDir);
      await host.call("exhaustDescriptors");
      await expect(EmbeddedEngine.start(dataDir)).rejects.toMatchObject(locked);
      const guest = engineProcess(dataDir);
      const started = guest.call("start");
      const guests = () =>
        readdirSync(join(dataDir, "lock")).filter((name) => name.endsWith(".guest"));
      await expect.poll(guests).toHaveLength(2);
      await host.call("freeDescriptors");
      await started;
      expect(await guest.call("hostPid")).toBe(host.pid);
    });

    const withoutFlock = inNamespaces(["--mount"], 'mount --bind /dev/null "$(command -v flock)"');
    it.for([
      { where: "on one machine", wrapper: undefined },
      { where: "between network namespaces", wrapper: ["unshare", "--net"] },
      { where: "without the flock program", wrapper: withoutFlock },
    ])(
      "stays with a suspended host whose lock files are deleted ($where)",
      async ({ wrapper }, { skip }) => {
        if (wrapper) skip(whyNoNamespaces() !== undefined, whyNoNamespaces());
        const dataDir = scratchFolder();
        const host = await startedProcess(dataDir, wrapper && { wrapper });
        await host.call("put", "key", "value");
        host.signal("SIGSTOP");
        rmSync(join(dataDir, "lock"), { recursive: true });
        await expect(EmbeddedEngine.start(dataDir)).rejects.toMatchObject(locked);

        await host.end("kill");
        await using next = await EmbeddedEngine.start(dataDir, small);
        expect(await next.client().getString("key")).toBe("value");
      },
    );

    it("yields an error that explains how to find a suspended host whose sockets were deleted", async () => {
      const dataDir = scratchFolder();
      (await startedProcess(dataDir)).signal("SIGSTOP");
      rmSync(join(dataDir, "lock"), { recursive: true });
      await expect(SharedEngine.start(dataDir)).rejects.toMatchObject({
        ...locked,
        message: expect.stringContaining("deleting lock files does not release the lock"),
      });
    });

    it("has its deleted files restored, so that guest processes can join and locks are handed over", async () => {
      const dataDir = scratchFolder();
      const host = await startedProcess(dataDir);
      const holder = await startedProcess(dataDir);
      await holder.call("lock", "job");
      const lock = join(dataDir, "lock");
      const before = readdirSync(lock).filter((name) => !name.endsWith(".tmp"));
      removeInUse(lock);

      const newcomer = await startedProcess(dataDir);
      expect(await newcomer.call("hostPid")).toBe(host.pid);
      await expect.poll(() => readdirSync(lock)).toEqual(expect.arrayContaining(before));
      await holder.end("kill");
      await newcomer.call("lock", "job", 15_000);
      expect(host.lines.join()).toContain("have been restored");
    });

    it("stops its holder if an older version took the directory while the lock files were missing", async () => {
      const dataDir = scratchFolder();
      const host = await startedProcess(dataDir, { kind: "embedded" });
      host.signal("SIGSTOP");
      rmSync(join(dataDir, "lock"), { recursive: true });
      mkdirSync(join(dataDir, "lock"));
      const old = createServer((socket) =>
        socket.on("error", () => undefined).write("4242\nheld\n"),
      );
      onTestFinished(() => void old.close());
      await once(old.listen(join(dataDir, "lock", "0".repeat(16))), "listening");
      host.signal("SIGCONT");
      await expect
        .poll(() => host.closed)
        .toMatchObject({ ...locked, message: expect.stringContaining("process 4242 opened") });
    });

    it("works on the macOS code path for every path near the limit of a socket", async () => {
      const folder = scratchFolder();
      vi.spyOn(process, "platform", "get").mockReturnValue("darwin");
      const pathOf = (call: unknown[]) => (call.flat()[0] as { path?: string })?.path ?? "";
      const listen = vi.spyOn(Server.prototype, "listen");
      const { connect } = Socket.prototype;
      const dialed: string[] = [];
      vi.spyOn(Socket.prototype, "connect").mockImplementation(function (this: Socket, ...call) {
        const path = pathOf(call);
        // Between two hosts, a guest dials a name that does not exist, which fails at any length.
        if (existsSync(path)) dialed.push(path);
        return connect.apply(this, call);
      });
      onTestFinished(() => void vi.restoreAllMocks());
      for (let bytes = 60; bytes <= 140; bytes++) {
        const dataDir = `${folder}/`.padEnd(bytes, "x");
        const host = await EmbeddedEngine.start(dataDir, small);
        await expect(EmbeddedEngine.start(dataDir), dataDir).rejects.toMatchObject(locked);
        await using guest = await SharedEngine.start(dataDir, small);
        await guest.client().put("key", "value");
        await host.close();
        expect(await guest.client().getString("key")).toBe("value");
        await expect.poll(() => guest.host?.isSelf, { interval: 5 }).toBe(true);
      }
      const paths = [...dialed, ...listen.mock.calls.map(pathOf)];
      expect(Math.max(...paths.map((path) => Buffer.byteLength(path)))).toBe(103);
    }, 180_000);
  },
);

describe.skipIf(process.platform !== "linux")(
  "a temporary shortage of file descriptors (needs Linux: ulimit, /proc and signals)",
  () => {
    it("does not close a guest process's engine during a host takeover", async () => {
      const dataDir = scratchFolder();
      const host = await startedProcess(dataDir);
      const guest = await startedProcess(dataDir);
      await guest.call("exhaustDescriptors");
      await host.end("kill");
      // Exhaust the descriptors again, since closing the host connections freed some.
      await expect
        .poll(async () => {
          await guest.call("exhaustDescriptors");
          return guest.lines.join();
        })
        .toContain("cannot host the engine right now");
      await guest.call("freeDescriptors");
      await guest.call("put", "key", "value", 30_000);
      await expect.poll(() => guest.call("hostPid")).toBe(guest.pid);
      expect(guest.closed).toBeUndefined();
    });

    it("does not stop an engine that needs its next log file", async () => {
      const engine = await startedProcess(scratchFolder(), { kind: "embedded" });
      await engine.call("exhaustDescriptors");
      const fill = async (): Promise<never> => {
        for (;;) await engine.call("put", "key", "x".repeat(8_000), 500);
      };
      await expect(fill()).rejects.toMatchObject({ code: "OUTCOME_UNKNOWN" });
      await engine.call("freeDescriptors");
      await engine.call("put", "key", "value", 30_000);
      expect(engine.closed).toBeUndefined();
    });

    it("is reported as the cause of a failed startup, rather than a disk error", async () => {
      const child = engineProcess(scratchFolder());
      await child.call("exhaustDescriptors");
      await expect(child.call("start")).rejects.toThrow(/EMFILE.*raise ulimit -n$/);
    });
  },
);
