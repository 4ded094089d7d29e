// @group processes
import { once } from "node:events";
import {
  type AddressInfo,
  connect,
  createServer,
  type Socket,
  type TcpNetConnectOpts,
} from "node:net";
import { expect, it } from "vitest";
import { ConnectAttempts } from "../../src/client/legacy/connect-attempts.ts";

const optionsAt = (place: object): { signal: AbortSignal } => {
  // Copy the options, as `net.connect` does.
  return { ...place } as { signal: AbortSignal };
};

it("creates a new abort signal per connection attempt, so that listeners do not accumulate", () => {
  const place = new ConnectAttempts().abortable({ host: "127.0.0.1", port: 1 });
  const [first, second] = [optionsAt(place), optionsAt(place)];
  expect(first.signal).toBeInstanceOf(AbortSignal);
  expect(second.signal).not.toBe(first.signal);
});

it("does not abort a connected socket, even if its address is written in another notation", () => {
  const attempts = new ConnectAttempts();
  const [held, open] = ["0:0:0:0:0:0:0:1", "127.0.0.1"].map((host) =>
    optionsAt(attempts.abortable({ host, port: 1 })),
  );
  attempts.connected({ remoteAddress: "::1", remotePort: 1, once: () => undefined } as never);
  attempts.abandon();
  expect([held?.signal.aborted, open?.signal.aborted]).toEqual([false, true]);
});

it("aborts connection attempts that start after abandon() was called", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const attempts = new ConnectAttempts();
  const { port } = server.address() as AddressInfo;
  const place = attempts.abortable({ host: "127.0.0.1", port });
  attempts.abandon();
  const callers: Socket[] = [];
  server.on("connection", (socket) => callers.push(socket));
  const [error] = await once(connect(place as TcpNetConnectOpts), "error");
  expect(error).toHaveProperty("name", "AbortError");
  // If the aborted socket had connected, it would arrive before this one.
  const next = connect(port, "127.0.0.1");
  await expect.poll(() => callers.length).toBeGreaterThan(0);
  expect(callers[0]?.remotePort).toBe(next.localPort);
  next.destroy();
  server.close();
});
