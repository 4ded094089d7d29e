import { createServer } from "node:net";
import type { Prng } from "@d-engine/simulator";

/** Below the ephemeral ports, and below the blocks that the tests of the packages claim. */
const portMin = 12_000;
const portMax = 19_999;
const attemptsMax = 1_000;
const recentMax = 2_000;

/** A port looks free while its node is starting or stopped, so recent ones are not given out again. */
const recent = new Set<number>();

/** Finds local ports that are currently unused. */
export async function freePorts(count: number, random: Prng): Promise<number[]> {
  const found: number[] = [];
  for (let attempt = 0; found.length < count; attempt++) {
    if (attempt >= attemptsMax) throw new Error(`cannot find ${count} free ports below ${portMax}`);
    const port = random.between(portMin, portMax);
    if (recent.has(port)) continue;
    recent.add(port);
    if (recent.size > recentMax) recent.delete(recent.values().next().value!);
    if (await isFree(port)) found.push(port);
  }
  return found;
}

function isFree(port: number): Promise<boolean> {
  const server = createServer();
  return new Promise((resolve) => {
    server.once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}
