import { randomInt } from "node:crypto";
import { createServer, type Server } from "node:net";

const triesMax = 100;

/**
 * Finds free loopback addresses. Their ports are below the ephemeral range, so that an outgoing
 * connection cannot take one before its node listens.
 */
export async function freeAddresses(count: number): Promise<string[]> {
  const held = new Map<number, Server>();
  for (let tries = 0; held.size < count && tries < triesMax; tries++) {
    const port = randomInt(12_000, 32_000);
    const server = await listening(port);
    if (server !== undefined) held.set(port, server);
  }
  await Promise.all([...held.values()].map((server) => new Promise((done) => server.close(done))));
  if (held.size < count)
    throw new Error(`could not find ${count} free ports in ${triesMax} attempts`);
  return [...held.keys()].map((port) => `127.0.0.1:${port}`);
}

/** Listens on `port`. Resolves with `undefined` if it is in use. */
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
