import { existsSync } from "node:fs";
import { join } from "node:path";
import { acquireLock } from "@d-engine/coordination";
import { freePort } from "@d-engine/harness";
import { expect, it } from "vitest";
import { EmbeddedEngine, SharedEngine } from "../src/index.js";
import { scratchFolder } from "./engine-processes.js";
import { SharedProcesses } from "./shared-processes.js";

const small = { segmentBytes: 4 << 20 };

/** Starts a host without a worker. It blocks for 15 seconds once `key` exists. */
async function blockingHost(dataDir: string, listen?: string) {
  const processes = new SharedProcesses(dataDir, { ...small, ...(listen && { listen }) });
  processes.start("block", "stay");
  await expect.poll(() => processes.having("started"), { timeout: 40_000 }).toHaveLength(1);
  return processes;
}

async function guestOfBlockedHost(listen?: string) {
  const dataDir = join(scratchFolder(), "data");
  await using processes = await blockingHost(dataDir, listen);
  const settings = { mayHost: false, exactlyOnce: false, requestTimeoutMs: 2_500 };
  await using guest = await SharedEngine.start(dataDir, settings);
  const client = guest.client();
  const lock = await acquireLock(client, "l", { ttlMs: 6_000 });
  await client.put("key", "block");
  await expect.poll(() => processes.having("blocks"), { interval: 5 }).toHaveLength(1);
  processes.start("read");
  const [lease] = await Promise.all([
    client.grantLease(6_000),
    client.put("sent outside a session", ""),
    client.get("key"),
    client.watch("key").ready(),
    client.watchMembership().next(),
    guest.admin.status(),
  ]);
  await lock.put("key", "still held");
  await expect.poll(() => processes.having("read")).toHaveLength(1);
  expect([lease.isHeld, processes.errors]).toEqual([true, []]);
}

it("costs the other processes no lock, call or start", { timeout: 90_000 }, async () => {
  await Promise.all([guestOfBlockedHost(), guestOfBlockedHost(`127.0.0.1:${await freePort()}`)]);
});

it("stops promising guests that a listening node is alone once another has joined", async () => {
  const [dataDir, listen] = [scratchFolder(), `127.0.0.1:${await freePort()}`];
  await using _first = await EmbeddedEngine.start(dataDir, { ...small, listen });
  expect(existsSync(join(dataDir, "lock/alone"))).toBe(true);
  const joining = { ...small, nodeId: 2, listen: `127.0.0.1:${await freePort()}`, join: [listen] };
  await using _second = await EmbeddedEngine.start(scratchFolder(), joining);
  expect(existsSync(join(dataDir, "lock/alone"))).toBe(false);
});
