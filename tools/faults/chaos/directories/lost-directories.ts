import { rm } from "node:fs/promises";
import { join } from "node:path";
import { freeAddresses, Prng } from "@d-engine/harness";
import { connect, connectAdmin, type RemoteClient } from "d-engine/client";
import { MemberFleet } from "./member-fleet.js";

export interface LostDirectoriesOptions {
  readonly folder: string;
  readonly seed: number;
  /** The number of faults to inject. Each hits one member and waits for the cluster to recover. */
  readonly strikes: number;
  readonly progress: (line: string) => void;
}

export interface LostDirectoriesReport {
  readonly strikes: Readonly<Record<Strike, number>>;
  readonly acknowledged: number;
  readonly violations: readonly string[];
}

type Strike = "wipe" | "setBack" | "clone" | "swapPorts";
const strikes: readonly Strike[] = ["wipe", "setBack", "clone", "swapPorts"];

const recoveryTimeoutMs = 60_000;
const exitReplaced = 6;

/**
 * Wipes, rolls back or clones the directories of three members under load, and lets a second
 * cluster borrow a member's address. Every acknowledged write must survive, and no data may leak
 * between the clusters.
 */
export async function runLostDirectories(
  options: LostDirectoriesOptions,
): Promise<LostDirectoriesReport> {
  const { folder, seed, progress } = options;
  const random = new Prng(seed);
  const addresses = await freeAddresses(4);
  const ours = new MemberFleet({
    ...{ folder, electionTimeoutMs: 500 },
    addresses: addresses.slice(0, 3),
  });
  await ours.startAll();
  const client = await connect(ours.addresses, { timeoutMs: 10_000, readyTimeoutMs: 30_000 });
  const load = new Load(client);
  const violations: string[] = [];
  const counts = { wipe: 0, setBack: 0, clone: 0, swapPorts: 0 };
  try {
    for (let at = 0; at < options.strikes && violations.length === 0; at += 1) {
      const strike = at < strikes.length ? strikes[at]! : random.pick(strikes);
      const id = random.pick(ours.ids);
      progress(`${strike} of node ${id}, ${load.acknowledged.size} writes acknowledged`);
      counts[strike] += 1;
      const problem = await strikeOf[strike]({ ours, id, load, options, spare: addresses[3]! });
      if (problem !== undefined) violations.push(`${strike} of node ${id}: ${problem}`);
      await waitForRecovery(ours);
    }
    await load.stop();
    violations.push(...(await load.missing()));
  } finally {
    await client.close();
    await ours.stopAll();
  }
  return { strikes: counts, acknowledged: load.acknowledged.size, violations };
}

interface Struck {
  readonly ours: MemberFleet;
  readonly id: number;
  readonly load: Load;
  readonly options: LostDirectoriesOptions;
  /** An address that no member uses. */
  readonly spare: string;
}

/** Each fault resolves with the problem that it found, if any. */
const strikeOf: Readonly<Record<Strike, (struck: Struck) => Promise<string | undefined>>> = {
  async wipe({ ours, id }) {
    await ours.kill(id);
    await rm(ours.directoryOf(id), { recursive: true });
    const { status: code } = await ours.start(id).exited;
    if (code !== exitReplaced) return `the node exited with code ${code} on an empty directory`;
    const others = ours.addresses.filter((address) => address !== ours.addressOf(id));
    await using admin = connectAdmin(others, { timeoutMs: 20_000 });
    await admin.removeMember(id);
    await ours.join(id);
    return undefined;
  },

  async setBack({ ours, id, load }) {
    await ours.kill(id);
    const copy = await ours.copy(id, "copy");
    await ours.start(id).waitForEvent("ready", recoveryTimeoutMs);
    await load.waitForWrites(30);
    await ours.kill(id);
    await ours.setBack(id, copy);
    await ours.start(id).waitForEvent("ready", recoveryTimeoutMs);
    return undefined;
  },

  async clone({ ours, id, load, spare }) {
    await ours.kill(id);
    const copy = await ours.copy(id, "clone");
    await ours.start(id).waitForEvent("ready", recoveryTimeoutMs);
    const twin = ours.startTwin(id, copy, spare);
    const isIn = await Promise.race([
      twin.waitForEvent("ready", recoveryTimeoutMs).then(
        () => true,
        () => false,
      ),
      load.waitForWrites(200).then(() => false),
    ]);
    twin.signal("SIGKILL");
    await twin.exited;
    return isIn ? "its clone was admitted alongside it" : undefined;
  },

  async swapPorts({ ours, id, load, options: { folder } }) {
    await ours.kill(id);
    const address = ours.addressOf(id);
    const theirs = new MemberFleet({
      ...{ folder: join(folder, "other"), electionTimeoutMs: 500 },
      addresses: [address],
    });
    await theirs.startAll();
    await using client = await connect([address]);
    await client.put("whose", "theirs");
    await load.waitForWrites(150);
    const { entries } = await client.scanPrefix("");
    await theirs.stopAll();
    await ours.start(id).waitForEvent("ready", recoveryTimeoutMs);
    const keys = entries.map(({ key }) => Buffer.from(key).toString());
    const strange = keys.filter((key) => key !== "whose");
    return strange.length > 0 ? `the other cluster has ${strange.join(", ")}` : undefined;
  },
};

/** Resolves once all members are active voters again. */
async function waitForRecovery(ours: MemberFleet): Promise<void> {
  await using admin = connectAdmin(ours.addresses, { timeoutMs: 10_000 });
  const untilMs = Date.now() + recoveryTimeoutMs;
  for (;;) {
    const { members } = await admin.members();
    if (members.filter(({ status }) => status === "active").length === ours.ids.length) return;
    if (Date.now() > untilMs)
      throw new Error(`the cluster did not recover: ${JSON.stringify(members)}`);
    await pause(100);
  }
}

/** A single writer that tracks its acknowledged keys. */
class Load {
  readonly acknowledged = new Set<string>();
  readonly #client: RemoteClient;
  readonly #running: Promise<void>;
  #stopped = false;

  constructor(client: RemoteClient) {
    this.#client = client;
    this.#running = this.#run();
  }

  /** Resolves once `count` more writes have been acknowledged. */
  async waitForWrites(count: number): Promise<void> {
    const wanted = this.acknowledged.size + count;
    const untilMs = Date.now() + recoveryTimeoutMs;
    while (this.acknowledged.size < wanted) {
      if (Date.now() > untilMs)
        throw new Error(`fewer than ${count} writes within ${recoveryTimeoutMs} ms`);
      await pause(20);
    }
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#running;
  }

  /** Describes up to ten acknowledged writes that are missing. */
  async missing(): Promise<readonly string[]> {
    const { entries } = await this.#client.scanPrefix("write/");
    const there = new Set(entries.map(({ key }) => Buffer.from(key).toString()));
    const lost = [...this.acknowledged].filter((key) => !there.has(key));
    return lost.slice(0, 10).map((key) => `${key} was acknowledged but is missing`);
  }

  async #run(): Promise<void> {
    for (let count = 1; !this.#stopped; count += 1) {
      const key = `write/${count}`;
      // A failed write may or may not have been applied, so only acknowledged ones are tracked.
      const done = await this.#client.put(key, "").then(
        () => true,
        () => false,
      );
      if (done) this.acknowledged.add(key);
      await pause(5);
    }
  }
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
