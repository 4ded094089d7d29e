import { createServer, type Server } from "node:net";

const first = 12_000;
const blockSize = 400;
const blockCount = 50;

let block: Promise<number> | undefined;
let offset = 0;

/**
 * Finds a free loopback port below the OS's ephemeral port range. Each process has its own block of
 * ports, so that a parallel test cannot take one while its node is starting or stopped.
 */
export async function freePort(): Promise<number> {
  block ??= claimBlock();
  const start = await block;
  for (let tries = 1; tries < blockSize; tries += 1) {
    offset = (offset % (blockSize - 1)) + 1;
    const port = start + offset;
    const probe = await listen(port);
    if (probe) return new Promise((resolve) => probe.close(() => resolve(port)));
  }
  throw new Error(`no free port in ${start + 1}-${start + blockSize - 1}`);
}

/** Finds `count` different free ports. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) ports.push(await freePort());
  return ports;
}

/** Finds `count` different free addresses, as `127.0.0.1:port`. */
export async function freeAddresses(count: number): Promise<string[]> {
  return (await freePorts(count)).map((port) => `127.0.0.1:${port}`);
}

/** Claims a block by listening on its first port until the process exits, and returns that port. */
async function claimBlock(): Promise<number> {
  const from = Math.floor(Math.random() * blockCount);
  for (let tries = 0; tries < blockCount; tries += 1) {
    const start = first + ((from + tries) % blockCount) * blockSize;
    if ((await listen(start))?.unref()) return start;
  }
  throw new Error(`all ${blockCount} blocks of ports from ${first} are in use`);
}

function listen(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(undefined));
    server.listen(port, "127.0.0.1", () => resolve(server));
  });
}
