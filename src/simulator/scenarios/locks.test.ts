import { describe, expect, it } from "vitest";
import { repeats } from "../../../tools/checks/thorough.ts";
import { EngineError, isEngineError } from "../../base/errors.ts";
import { backendOver } from "../../client/api/kv/backend.ts";
import { BackendClient } from "../../client/api/kv/backend-client.ts";
import type { KvWriteOutcome, WriteOptions } from "../../client/api/kv/kv-port.ts";
import { RecipeScope } from "../../client/api/recipe-scope.ts";
import { PrimaryClient } from "../../client/api/sessions/primary-client.ts";
import { tryLock, withLock } from "../../coordination/index.ts";
import { Script } from "../testing/script.ts";
import { WorldClock } from "../world/world-clock.ts";

/** Far longer than any test, so only a release can free a lock. */
const ttlMs = 600_000;

/** A lone node, and guests that run the real lock recipe on it (rule: early-release). */
class Host {
  readonly node;
  readonly world;
  readonly random;
  /** The probability of a crash between the answer to a release and its sync. */
  crashChance = 0;
  crashes = 0;
  earlyAnswers = 0;

  constructor(readonly script: Script) {
    this.node = script.node(1);
    this.world = script.cluster.world;
    this.random = script.cluster.random.split("locks");
  }

  static async start(seed: number): Promise<Host> {
    const disk = { syncMs: 4, segmentBytes: 1024 * 1024 };
    return new Host(await Script.startCalm({ seed, voters: 1, disk }));
  }

  /** Returns a client of a new process, whose scope stops like that of a closing engine. */
  guest() {
    const scope = new RecipeScope(() => this.#client());
    const close = () => scope.stop(new WorldClock(this.world), 60_000);
    return { client: scope.bind(this.#client()), close };
  }

  /** Revokes the long leases, because the final checks expect all leases to end. */
  async end(): Promise<void> {
    const { script } = this;
    const client = script.client();
    for (const id of script.cluster.equalStores.twin.leases.keys()) {
      const revoked = script.track(() =>
        client.execute({ kind: "leaseRevoke", id }).then(() => undefined),
      );
      await script.until("the revocation", () => revoked.status !== "pending");
    }
    await script.end();
  }

  #client(): PrimaryClient {
    const remote = this.script.client();
    return new PrimaryClient({
      ...backendOver(remote),
      write: (command, finish, options) =>
        options?.isRepeatable && this.node.takesWrites
          ? this.#write(command, options).then(finish)
          : BackendClient.backendOf(remote).write(command, finish, options),
    });
  }

  /** Carries a write and its answers with a short delay, as the local socket does. */
  #write(command: Uint8Array, { onOrdered }: WriteOptions): Promise<KvWriteOutcome> {
    const { world, random } = this;
    const { process, kv } = this.node;
    const later = (step: () => void) => world.schedule(random.uniform(0.1, 0.2), step);
    const answer = (): void => {
      this.earlyAnswers += 1;
      later(onOrdered!);
      if (random.chance(this.crashChance))
        world.schedule(random.uniform(0.3, 6), () => this.#crash());
    };
    return new Promise((resolve, reject) => {
      process!.whenEnded(() => later(() => reject(new EngineError("OUTCOME_UNKNOWN", "no host"))));
      process!.schedule(0.1, () => {
        kv!.write(command, { onOrdered: onOrdered && answer }).then(
          (outcome) => later(() => resolve({ detail: undefined, ...outcome })),
          (error: unknown) => later(() => reject(error)),
        );
      });
    });
  }

  #crash(): void {
    this.crashes += 1;
    this.node.crash(this.random.pick(["process", "power"] as const));
    this.node.start();
  }
}

/** Returns whether a read or `tryLock` of another process finds the lock held. */
async function isFoundHeld(host: Host, client: PrimaryClient, name: string): Promise<boolean> {
  const consistency = host.random.pick(["linearizable", "lease", "eventual", undefined] as const);
  if (consistency !== undefined) {
    const prefix = `_coordination/lock/${name}/queue/`;
    return (await client.range({ prefix }, { consistency })).count > 0;
  }
  const lock = await tryLock(client, name, { ttlMs });
  await lock?.release();
  return lock === undefined;
}

describe("locks on a lone node that crashes between the answer to a release and its sync", () => {
  const seeds = Array.from({ length: repeats(10) }, (_, at) => at + 1);

  it.each(seeds)("stay exclusive, fenced and free once released (seed %i)", async (seed) => {
    const host = await Host.start(seed);
    const { script, world, random } = host;
    const prober = host.guest();
    const guests = [host.guest(), host.guest(), host.guest()];
    host.crashChance = 0.08;
    let holders = 0;
    let lastToken = 0;
    const shared = async ({ token }: { token: number }): Promise<void> => {
      expect([++holders, token > lastToken]).toEqual([1, true]);
      lastToken = token;
      await world.sleep(random.uniform(0, 3));
      holders -= 1;
    };
    const run = async (client: PrimaryClient, name: string): Promise<undefined> => {
      for (let round = 0; round < 12; round += 1) {
        await withLock(client, "shared", shared, { ttlMs });
        const { crashes } = await withLock(client, name, () => ({ crashes: host.crashes }), {
          ttlMs,
        });
        const isHeld = await isFoundHeld(host, prober.client, name).catch((error: unknown) => {
          if (!isEngineError(error)) throw error;
          return true;
        });
        expect(isHeld && host.crashes === crashes, `${name} is held after its release`).toBe(false);
      }
    };
    // Two callers share each guest's lease, so they also hand the lock over directly.
    const calls = [...guests, ...guests].map(({ client }, at) =>
      script.track(() => run(client, `own${at}`)),
    );
    await script.until(
      "the locks",
      () => calls.every(({ status }) => status !== "pending"),
      120_000,
    );
    expect(calls.map(({ status }) => status)).toEqual(calls.map(() => "ok"));
    expect([host.earlyAnswers > 20, host.crashes > 0]).toEqual([true, true]);
    host.crashChance = 0;
    for (const { close } of [prober, ...guests]) void close();
    await host.end();
  });

  it("are released again before their engine has closed", async () => {
    const host = await Host.start(1);
    const { script, node } = host;
    const { client, close } = host.guest();
    const closed = script.track(async () => {
      await withLock(client, "a", () => undefined, { ttlMs });
      node.crash("process");
      node.start();
      void client.close();
      await close();
      return undefined;
    });
    await script.until("the close", () => closed.status !== "pending");
    expect([closed.status, host.earlyAnswers > 0, node.kv?.store.keys]).toEqual(["ok", true, 0]);
    await host.end();
  });
});
