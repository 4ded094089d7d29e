import { createServer } from "node:net";

const first = 20_000;
const count = 12_000;
let next = Math.floor(Math.random() * count);

/** Finds a free loopback port below the OS's ephemeral port range. */
export async function freePort(): Promise<number> {
  for (let tries = 0; tries < 200; tries += 1) {
    next = (next + 1) % count;
    const port = first + next;
    if (await isFree(port)) return port;
  }
  throw new Error(`no free port in ${first}-${first + count - 1}`);
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = createServer();
    probe.once("error", () => resolve(false));
    probe.listen(port, "127.0.0.1", () => probe.close(() => resolve(true)));
  });
}
