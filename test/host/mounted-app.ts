import { once } from "node:events";
import type { Server } from "node:net";
import type { EngineClient } from "../../src/index.ts";
import { freePort } from "../../tools/harness/index.ts";

/** Listens on a free loopback port, and returns `host:port`. */
export async function listenOn(server: Server): Promise<string> {
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  return `127.0.0.1:${port}`;
}

/** Stores a lock that a process has held for ten minutes, with a waiter. Returns the holder's key. */
export async function putStuckLock(client: EngineClient, name: string, by: string) {
  const queue = `_coordination/lock/${encodeURIComponent(name)}/queue/1/`;
  const label = `${Date.now() - 600_000}@7@${encodeURIComponent(by)}@${encodeURIComponent(by)}`;
  await client.put(`${queue}a-1-${label}`, "");
  await client.put(`${queue}a-2-${label}`, "");
  return `${queue}a-1-${label}`;
}

/** Stores a daily schedule whose process went away after the run of 1 January 2020. */
export async function putMissedSchedule(client: EngineClient, name: string): Promise<void> {
  const atMs = Date.UTC(2020, 0, 1, 3);
  const more = JSON.stringify({ runs: [[atMs, atMs]], plan: "UTC 0 3 * * *" });
  await client.put(
    `_coordination/schedule/${encodeURIComponent(name)}/record`,
    `${atMs} done ${more}`,
  );
}
