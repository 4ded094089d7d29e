import { rm } from "node:fs/promises";
import { join } from "node:path";
import { connect, connectAdmin, type RemoteClient } from "@d-engine/client";
import { Prng } from "@d-engine/simulator";
import { freePorts } from "../network/ports.js";
import { MemberFleet } from "./member-fleet.js";

export interface LostDirectoriesOptions {
  readonly root: string;
  readonly folder: string;
  readonly seed: number;
  /** Each strikes one member, and waits until the cluster is whole again. */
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

const wholeAgainMs = 60_000;
const exitReplaced = 6;

/**
 * Three members under load lose their directories, have them set back, or are cloned; and a second cluster takes
 * over the address of a member for a while. At the end every acknowledged write must be there, and nothing of
 * one cluster in the other.
 */
export async function runLostDirectories(
  options: LostDirectoriesOptions,
): Promise<LostDirectoriesReport> {
  const { root, folder, seed, progress } = options;
  const random = new Prng(seed);
  const addresses = (await freePorts(4, random)).map((port) => `127.0.0.1:${port}`);
  const ours = new MemberFleet({
    ...{ root, folder, electionTimeoutMs: 500 },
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
      await wholeAgain(ours);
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
  /** An address that no member has. */
  readonly spare: string;
}

/** Each answers what went wrong, if anything did. */
const strikeOf: Readonly<Record<Strike, (struck: Struck) => Promise<string | undefined>>> = {
  async wipe({ ours, id }) {
    await ours.kill(id);
    await rm(ours.directoryOf(id), { recursive: true });
    const { code } = await ours.start(id).exited;
    if (code !== exitReplaced) return `it ended with code ${code} on an empty directory`;
    const others = ours.addresses.filter((address) => address !== ours.addressOf(id));
    await using admin = connectAdmin(others, { timeoutMs: 20_000 });
    await admin.removeMember(id);
    await ours.join(id);
    return undefined;
  },

  async setBack({ ours, id, load }) {
    await ours.kill(id);
    const copy = await ours.copy(id, "copy");
    await ours.start(id).told("ready", wholeAgainMs);
    await load.goesOn(30);
    await ours.kill(id);
    await ours.setBack(id, copy);
    await ours.start(id).told("ready", wholeAgainMs);
    return undefined;
  },

  async clone({ ours, id, load, spare }) {
    await ours.kill(id);
    const copy = await ours.copy(id, "clone");
    await ours.start(id).told("ready", wholeAgainMs);
    const twin = ours.startTwin(id, copy, spare);
    const isIn = await Promise.race([
      twin.told("ready", wholeAgainMs).then(
        () => true,
        () => false,
      ),
      load.goesOn(200).then(() => false),
    ]);
    twin.signal("SIGKILL");
    await twin.exited;
    return isIn ? "its clone was let in beside it" : undefined;
  },

  async swapPorts({ ours, id, load, options: { root, folder } }) {
    await ours.kill(id);
    const address = ours.addressOf(id);
    const theirs = new MemberFleet({
      ...{ root, folder: join(folder, "other"), electionTimeoutMs: 500 },
      addresses: [address],
    });
    await theirs.startAll();
    await using client = await connect([address]);
    await client.put("whose", "theirs");
    await load.goesOn(150);
    const { entries } = await client.scanPrefix("");
    await theirs.stopAll();
    await ours.start(id).told("ready", wholeAgainMs);
    const keys = entries.map(({ key }) => Buffer.from(key).toString());
    const strange = keys.filter((key) => key !== "whose");
    return strange.length > 0 ? `the other cluster has ${strange.join(", ")}` : undefined;
  },
};

/** Resolves when all members are voters again, and answer. */
async function wholeAgain(ours: MemberFleet): Promise<void> {
  await using admin = connectAdmin(ours.addresses, { timeoutMs: 10_000 });
  const untilMs = Date.now() + wholeAgainMs;
  for (;;) {
    const { members } = await admin.members();
    if (members.filter(({ status }) => status === "active").length === ours.ids.length) return;
    if (Date.now() > untilMs) throw new Error(`not whole again: ${JSON.stringify(members)}`);
    await pause(100);
  }
}

/** One writer that remembers what was acknowledged. */
class Load {
  readonly acknowledged = new Set<string>();
  readonly #client: RemoteClient;
  readonly #running: Promise<void>;
  #stopped = false;

  constructor(client: RemoteClient) {
    this.#client = client;
    this.#running = this.#run();
  }

  /** Resolves when so many more writes are acknowledged. */
  async goesOn(count: number): Promise<void> {
    const wanted = this.acknowledged.size + count;
    const untilMs = Date.now() + wholeAgainMs;
    while (this.acknowledged.size < wanted) {
      if (Date.now() > untilMs) throw new Error(`no ${count} writes within ${wholeAgainMs} ms`);
      await pause(20);
    }
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#running;
  }

  /** What was acknowledged and is not there, one line each. */
  async missing(): Promise<readonly string[]> {
    const { entries } = await this.#client.scanPrefix("write/");
    const there = new Set(entries.map(({ key }) => Buffer.from(key).toString()));
    const lost = [...this.acknowledged].filter((key) => !there.has(key));
    return lost.slice(0, 10).map((key) => `${key} was acknowledged, and is not there`);
  }

  async #run(): Promise<void> {
    for (let count = 1; !this.#stopped; count += 1) {
      const key = `write/${count}`;
      // What failed may be there or not; only what was acknowledged must be.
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
