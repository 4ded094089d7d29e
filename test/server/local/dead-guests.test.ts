// @group processes
import { EventEmitter, once } from "node:events";
import {
  appendFileSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { silentLogger } from "../../../src/base/ports/logger.ts";
import { DeadGuests, type DeadGuestsSetup } from "../../../src/member/server/local/dead-guests.ts";
import {
  formatLeaseList,
  type ListHeader,
  ownHeader,
  readLeaseList,
} from "../../../src/member/server/local/lease-list.ts";
import { Presence } from "../../../src/member/server/local/presence.ts";
import { type LocalSystem, localSystem } from "../../../src/store/storage/node/local-system.ts";

let lockDirectory: string;
let revoked: number[];
beforeEach(() => {
  lockDirectory = mkdtempSync(join(tmpdir(), "guests-"));
  revoked = [];
  return () => rmSync(lockDirectory, { recursive: true });
});

/** Returns a function that closes the socket and leaves its file behind, as a killed process does. */
async function liveGuest(name: string, list: string): Promise<() => Promise<unknown>> {
  const server = createServer((socket) => socket.destroy());
  await once(server.listen(join(lockDirectory, "new")), "listening");
  onTestFinished(() => void server.close());
  renameSync(join(lockDirectory, "new"), join(lockDirectory, `${name}.guest`));
  writeFileSync(join(lockDirectory, `${name}.leases`), list);
  return () => once(server.close(), "close");
}

async function deadGuest(name: string, list: string): Promise<void> {
  await (await liveGuest(name, list))();
}

async function listOf(leases: number[], header: Partial<ListHeader> = {}): Promise<string> {
  return formatLeaseList({ ...(await ownHeader(localSystem)), ...header }, leases);
}

function deadGuests(setup: Partial<DeadGuestsSetup> = {}): DeadGuests {
  const revoke = async (lease: number) => revoked.push(lease);
  const guests = new DeadGuests({ lockDirectory, revoke, logger: silentLogger, ...setup });
  onTestFinished(() => guests.close());
  return guests;
}

/** Resolves after a full check. Guests are checked in the order of their names. */
async function check(guests: DeadGuests): Promise<void> {
  await deadGuest("z", "");
  guests.look();
  await expect.poll(() => existsSync(join(lockDirectory, "z.guest"))).toBe(false);
}

describe.skipIf(process.platform !== "linux")("DeadGuests (needs Unix sockets and /proc)", () => {
  it("revokes only the leases that belong to a dead guest process", async () => {
    await deadGuest("a", await listOf([1, 2]));
    await liveGuest("b", await listOf([3]));
    await check(deadGuests());
    expect(revoked).toEqual([1, 2]);
    expect(readdirSync(lockDirectory)).toEqual(["b.guest", "b.leases"]);
  });

  it.each(["EAGAIN", "EACCES", "ECONNRESET", "ENOENT"])(
    "does not treat %s as proof that a guest process is dead",
    async (code) => {
      await liveGuest("a", await listOf([1]));
      const failing = (path: string): Socket => {
        if (!path.endsWith("a.guest")) return connect(path);
        const socket = Object.assign(new EventEmitter(), { destroy: () => undefined });
        queueMicrotask(() => socket.emit("error", Object.assign(new Error(code), { code })));
        return socket as unknown as Socket;
      };
      const net = { ...localSystem.net, connect: failing } as LocalSystem["net"];
      await check(deadGuests({ system: { ...localSystem, net } }));
      expect(revoked).toEqual([]);
      expect(readdirSync(lockDirectory)).toEqual(["a.guest", "a.leases"]);
    },
  );

  it("waits for the process to exit on platforms where a full listen backlog also refuses connections", async () => {
    await deadGuest("a", await listOf([1]));
    let isRunning = true;
    await check(
      deadGuests({
        system: { ...localSystem, platform: "darwin", processExists: () => isRunning },
      }),
    );
    expect(revoked).toEqual([]);
    isRunning = false;
    await expect.poll(() => revoked).toEqual([1]);
  });

  it("waits for a process that has replaced its socket with a file but is still exiting", async () => {
    writeFileSync(join(lockDirectory, "a.guest"), "");
    writeFileSync(join(lockDirectory, "a.leases"), await listOf([1]));
    writeFileSync(join(lockDirectory, "b.guest"), "");
    writeFileSync(join(lockDirectory, "b.leases"), await listOf([2], { pidNamespace: "another" }));
    await check(deadGuests());
    expect(revoked).toEqual([2]);
  });

  it("probes a second time, because a dying guest's socket may still accept the first connection", async () => {
    const kill = await liveGuest("a", await listOf([1]));
    await check(deadGuests());
    await kill();
    await expect.poll(() => revoked).toEqual([1]);
  });

  it("ignores a truncated last line in the lease list, since it would name a different lease", async () => {
    await deadGuest("a", `${await listOf([4711])}47`);
    await check(deadGuests());
    expect(revoked).toEqual([4711]);
  });

  it.each([
    { isAlone: false, expected: [] },
    { isAlone: true, expected: [1, 2] },
  ])(
    "revokes the leases $expected from lists copied from another directory when isAlone is $isAlone",
    async ({ isAlone, expected }) => {
      await deadGuest("a", await listOf([1], { origin: "another directory" }));
      await deadGuest("b", "\n2\n");
      await check(deadGuests({ isAlone: () => isAlone }));
      expect(revoked).toEqual(expected);
    },
  );

  it("revokes the leases of a version 0.2.0 guest that dies after having been seen alive", async () => {
    const kill = await liveGuest("a", "\n1\n");
    const guests = deadGuests();
    await check(guests);
    await kill();
    await check(guests);
    expect(revoked).toEqual([1]);
  });
});

describe.skipIf(process.platform === "win32")("Presence (needs Unix sockets and /proc)", () => {
  it("rewrites its lease list after a failed append, so that a truncated line is never completed", async () => {
    let isFull = false;
    const resolve = (path: string): string => {
      if (!isFull) return path;
      if (path.endsWith(".leases")) appendFileSync(path, "47");
      throw Object.assign(new Error("no space"), { code: "ENOSPC" });
    };
    const pinned = { id: "", resolve, adopt: () => undefined };
    const presence = await Presence.show(lockDirectory, { ...localSystem, pinned });
    onTestFinished(() => presence.close());
    presence.hold(1);
    const list = join(
      lockDirectory,
      readdirSync(lockDirectory).find((name) => name.endsWith(".leases"))!,
    );
    isFull = true;
    presence.hold(4711);
    isFull = false;
    expect(readFileSync(list, "utf8")).toMatch(/\n47$/);
    presence.hold(2);
    expect([...(await readLeaseList(list, localSystem)).leases]).toEqual([1, 4711, 2]);
  });
});
