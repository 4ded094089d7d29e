import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { realTime } from "../../src/base/timing/real-time.ts";
import {
  Admissions,
  GuardedSocket,
  HANDSHAKE_MS_MAX,
  HANDSHAKES_MAX,
  systemError,
} from "../../src/platform/windows/pipe-handshake.ts";
import { isWindows } from "../../tools/checks/platforms/skips.ts";
import { listening } from "./scratch.ts";

async function pipe(onConnection: (socket: Socket) => void): Promise<string> {
  const name = `handshake-${randomBytes(8).toString("hex")}`;
  const path = isWindows ? `\\\\.\\pipe\\${name}` : `/tmp/${name}`;
  await listening(createServer(onConnection), path);
  return path;
}

/** A server that echoes to the connections that it admits. */
async function echoServer(secret: string) {
  const admitted: Socket[] = [];
  const admissions = new Admissions((socket) => admitted.push(socket.pipe(socket)));
  onTestFinished(() => admissions.dropAll());
  return { admitted, path: await pipe((socket) => admissions.add(socket, secret)) };
}

function guarded(path: string, secret: string): Socket {
  const socket = new GuardedSocket();
  onTestFinished(() => void socket.destroy());
  socket.open(path, secret, () => undefined);
  return socket;
}

/** Starts the handshake by hand. Resolves with the server's nonce and proof. */
async function greet(path: string, nonce = randomBytes(32)): Promise<[Socket, Buffer]> {
  const socket = connect(path).on("error", () => undefined);
  socket.write(nonce);
  return [socket, (await once(socket, "data"))[0]];
}

const closeOf = (socket: Socket) => new Promise((resolve) => socket.once("close", resolve));

describe("the handshake on a pipe", () => {
  it("delivers what was written before it finished, in order", async () => {
    const socket = guarded((await echoServer("secret")).path, "secret");
    let echoed = "";
    socket.on("data", (chunk) => (echoed += chunk));
    for (const word of ["one ", "two ", "three"]) socket.write(word);
    await expect.poll(() => echoed).toBe("one two three");
  });

  it("sends nothing but a nonce to a server that lacks the secret", async () => {
    let overheard: Promise<string> | undefined;
    const path = await pipe((socket) => {
      overheard = text(socket.setEncoding("latin1"));
      socket.write(randomBytes(64));
    });
    const socket = guarded(path, "secret");
    const delivered = vi.fn();
    socket.on("data", delivered).write("a password");
    expect((await once(socket, "error"))[0]).toMatchObject({ code: "ECONNRESET" });
    expect(await overheard).toHaveLength(32);
    expect(delivered).not.toHaveBeenCalled();
  });

  it("does not trust a server with another secret", async () => {
    const socket = guarded((await echoServer("other")).path, "secret");
    expect((await once(socket, "error"))[0]).toMatchObject({ code: "ECONNRESET" });
  });

  it("drops a client that sends the server's own proof back", async () => {
    const { path, admitted } = await echoServer("secret");
    const [socket, response] = await greet(path);
    socket.write(Buffer.concat([response.subarray(32), Buffer.from("a request")]));
    await closeOf(socket);
    expect(admitted).toEqual([]);
  });

  it("challenges each connection with a new nonce, so a recorded proof is useless", async () => {
    const { path } = await echoServer("secret");
    const nonce = randomBytes(32);
    const [[, first], [, second]] = [await greet(path, nonce), await greet(path, nonce)];
    expect(first.subarray(0, 32)).not.toEqual(second.subarray(0, 32));
  });

  it("drops a client that does not finish in time", async () => {
    const { path } = await echoServer("secret");
    const setTimer = vi.spyOn(realTime, "setTimeout");
    onTestFinished(() => setTimer.mockRestore());
    const [socket] = await greet(path);
    // Code from earlier test files in this worker may set timers too.
    const timers = setTimer.mock.calls.filter(([, delayMs]) => delayMs === HANDSHAKE_MS_MAX);
    expect(timers).not.toEqual([]);
    for (const [onTimeout] of timers) onTimeout();
    await closeOf(socket);
  });

  it("drops the oldest of too many unfinished handshakes, and still admits a real client", async () => {
    const { path, admitted } = await echoServer("secret");
    const silent: Socket[] = [];
    while (silent.length < HANDSHAKES_MAX) silent.push((await greet(path))[0]);
    guarded(path, "secret");
    await expect.poll(() => admitted.length).toBe(1);
    await expect.poll(() => silent.filter(({ closed }) => closed)).toEqual([silent[0]]);
  });
});

it("reports a pipe that does not admit this account with EACCES", async () => {
  const { path } = await echoServer("secret");
  // Wine has no access control, so this ends the attempt as Node.js does on Windows.
  const socket = guarded(path, "secret").destroy(systemError("EPERM", path));
  expect(await once(socket, "error")).toMatchObject([{ code: "EACCES" }]);
});
