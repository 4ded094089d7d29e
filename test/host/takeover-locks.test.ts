// @group processes quick
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { acquireLock } from "../../src/coordination/index.ts";
import { EmbeddedEngine, SharedEngine } from "../../src/index.ts";
import { Presence } from "../../src/member/server/local/presence.ts";
import { StartupMarker } from "../../src/member/server/local/startup-marker.ts";
import { freePort } from "../../tools/harness/index.ts";
import { scratchFolder } from "./engine-processes.ts";
import { threeEngines } from "./three-engines.ts";

/** A successor may have promised to take over, and may report progress, as version 0.3.0 does. */
type Sign = "promise" | "progress";

/** Closes `host`, imitates a successor that never finishes, and reports what a guest has left. */
async function afterSlowTakeover(dataDir: string, host: EmbeddedEngine, signs: readonly Sign[]) {
  const lockDirectory = join(dataDir, "lock");
  await using guest = await SharedEngine.start(dataDir, {
    mayHost: false,
    requestTimeoutMs: 2_500,
  });
  const client = guest.client();
  const lock = await acquireLock(client, "l", { ttlMs: 3_000 });
  const presence = await Presence.show(lockDirectory);
  onTestFinished(() => presence.close());
  presence.introduce(() => "@1@machine@successor", signs.includes("promise"));
  const marker = new StartupMarker(lockDirectory);
  const loading = setInterval(() => signs.includes("progress") && marker.advance(), 50);
  onTestFinished(() => clearInterval(loading));

  await host.close();
  const waiting = new AbortController();
  const call = client.get("key", { signal: waiting.signal }).catch((error: unknown) => error);
  await expect(client.get("key", { timeoutMs: 3_500 })).rejects.toThrow(`${dataDir} `);
  waiting.abort();
  return { hasLock: lock.isHeld, waits: (await call) === waiting.signal.reason };
}

it("extends a guest's locks during a takeover only if no other node can end them", async () => {
  const root = scratchFolder();
  await using cluster = await threeEngines(["1", "2", "3"].map((id) => join(root, id)));
  await cluster.leader();
  const single = async (name: string, signs: readonly Sign[], listen?: string) => {
    const dataDir = join(root, name);
    const host = await EmbeddedEngine.start(dataDir, { segmentBytes: 4 << 20, listen });
    return await afterSlowTakeover(dataDir, host, signs);
  };
  const [starved, loading, listening, member] = await Promise.all([
    single("starved", ["promise"]),
    single("loading", ["progress"]),
    single("listening", ["promise", "progress"], `127.0.0.1:${await freePort()}`),
    afterSlowTakeover(join(root, "1"), cluster.engines[0]!, ["promise", "progress"]),
  ]);
  expect({ starved, loading, listening, member }).toMatchObject({
    starved: { hasLock: true, waits: true },
    loading: { hasLock: true },
    listening: { hasLock: true, waits: true },
    member: { hasLock: false, waits: true },
  });
});
