import type { Prng } from "../../../harness/index.ts";
import type { Network } from "../network/network.ts";
import {
  killAll,
  killLeader,
  killMinority,
  killOne,
  restartLeader,
  restartOne,
} from "./crashes.ts";
import type { Fault } from "./fault.ts";
import { resetConnections, slowLinks } from "./links.ts";
import {
  cutOneLink,
  followerOneWay,
  isolateLeader,
  leaderOneWay,
  splitMinority,
} from "./partitions.ts";
import { pauseFollowers, pauseLeader, pauseWave } from "./pauses.ts";

/** Every fault class, by the name used in reports. */
export const FAULTS = {
  "kill one": killOne,
  "kill leader": killLeader,
  "kill minority": killMinority,
  "kill all": killAll,
  "restart leader": restartLeader,
  "restart one": restartOne,
  "pause leader": pauseLeader,
  "pause wave": pauseWave,
  "pause followers": pauseFollowers,
  "isolate leader": isolateLeader,
  "split minority": splitMinority,
  "leader one way": leaderOneWay,
  "follower one way": followerOneWay,
  "cut one link": cutOneLink,
  "reset connections": resetConnections,
  "slow links": slowLinks,
} as const satisfies Readonly<Record<string, Fault>>;

export type FaultName = keyof typeof FAULTS;
export const FAULT_NAMES = Object.keys(FAULTS) as readonly FaultName[];

/** Returns the fault classes that this network supports. */
export function possibleFaults(network: Network): readonly FaultName[] {
  return FAULT_NAMES.filter((name) => name !== "slow links" || network.canDelay);
}

/** Draws faults like a shuffled deck, so that every class occurs before any repeats. */
export class FaultDeck {
  readonly names: readonly FaultName[];
  readonly #random: Prng;
  #left: FaultName[] = [];
  /** The number of complete passes through the deck. */
  rounds = 0;

  constructor(names: readonly FaultName[], random: Prng) {
    this.names = names;
    this.#random = random;
  }

  draw(): FaultName {
    if (this.#left.length === 0) this.#left = this.#random.shuffle(this.names);
    const drawn = this.#left.pop()!;
    if (this.#left.length === 0) this.rounds += 1;
    return drawn;
  }
}
