// @group processes
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { HostSocket } from "../../../src/member/server/local/host-socket.ts";
import { isWindows, skipAllIf } from "../../../tools/checks/platforms/skips.ts";

skipAllIf(isWindows, "connects to a Unix socket");

function newLockDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), "host-socket-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

it("gets its name only once it accepts connections", async () => {
  const directory = newLockDirectory();
  const server = createServer();
  const wasNamed = new Promise((resolve) => {
    server.once("listening", () => resolve(existsSync(join(directory, "node"))));
  });
  await (await HostSocket.open(directory, server)).close();
  expect(await wasNamed).toBe(false);
});

it("leaves the next host's socket alone when it closes late", async () => {
  const directory = newLockDirectory();
  const late = await HostSocket.open(directory, createServer());
  const server = createServer((socket) => socket.end("next"));
  const next = await HostSocket.open(directory, server);
  await late.close();
  const [greeting] = await once(connect(join(directory, "node")), "data").finally(() =>
    next.close(),
  );
  expect(String(greeting)).toBe("next");
});
