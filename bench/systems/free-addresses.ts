import { randomInt } from "node:crypto";
import { createServer, type Server } from "node:net";

const triesMax = 100;

/**
 * Loopback addresses that nobody listens on at this moment. Their ports are below those that the system gives
 * to connections, one of which might otherwise take a port before its node does.
 */
export async function freeAddresses(count: number): Promise<string[]> {
  const held = new Map<number, Server>();
  for (let tries = 0; held.size < count && tries < triesMax; tries++) {
    const port = randomInt(12_000, 32_000);
    const server = await listening(port);
    if (server !== undefined) held.set(port, server);
  }
  await Promise.all([...held.values()].map((server) => new Promise((done) => server.close(done))));
  if (held.size < count) throw new Error(`no ${count} free ports in ${triesMax} tries`);
  return [...held.keys()].map((port) => `127.0.0.1:${port}`);
}

/** `undefined` if the port is taken. */
function listening(port: number): Promise<Server | undefined> {
  const server = createServer();
  return new Promise((resolve, reject) => {
    server.once("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "EADDRINUSE") resolve(undefined);
      else reject(error);
    });
    server.listen(port, "127.0.0.1", () => resolve(server));
  });
}
