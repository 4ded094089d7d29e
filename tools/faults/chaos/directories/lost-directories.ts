import { rm } from "node:fs/promises";
import { join } from "node:path";
import { connect, connectAdmin } from "d-engine/client";
import { freeAddresses, Prng, until } from "../../../harness/index.ts";
import { WriteLoad } from "../clients/write-load.ts";
import { MemberFleet } from "./member-fleet.ts";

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
  const load = new WriteLoad("write", client, 5);
  load.start(1);
  const violations: string[] = [];
  const counts = { wipe: 0, setBack: 0, clone: 0, swapPorts: 0 };
  try {
    for (let at = 0; at < options.strikes && violations.length === 0; at += 1) {
      const strike = at < strikes.length ? strikes[at]! : random.pick(strikes);
      const id = random.pick(ours.ids);
      progress(`${strike} of node ${id}, ${load.acknowledged} writes acknowledged`);
      counts[strike] += 1;
      const problem = await strikeOf[strike]({ ours, id, load, options, spare: addresses[3]! });
      if (problem !== undefined) violations.push(`${strike} of node ${id}: ${problem}`);
      await waitForRecovery(ours);
    }
    await load.stop();
    violations.push(...(await load.findLost()));
  } finally {
    await load[Symbol.asyncDispose]();
    await ours.stopAll();
  }
  return { strikes: counts, acknowledged: load.acknowledged, violations };
}

interface Struck {
  readonly ours: MemberFleet;
  readonly id: number;
  readonly load: WriteLoad;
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
    await load.writes(30);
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
      load.writes(200).then(() => false),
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
    await load.writes(150);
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
  const isRecovered = async () => {
    const { members } = await admin.members();
    return members.filter(({ status }) => status === "active").length === ours.ids.length;
  };
  await until("all members to be active", isRecovered, recoveryTimeoutMs);
}
