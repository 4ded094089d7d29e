import type { Prng } from "../../../../src/simulator/prng.ts";
import type { World } from "../../../../src/simulator/world/world.ts";
import { Files, type Inode } from "./files.ts";
import type { Network } from "./network.ts";
import { SimulatedProcess } from "./process.ts";
import type { SimulatedServer } from "./server.ts";

export interface MachineTraits {
  readonly platform: "linux" | "darwin";
  /** Whether a directory can be locked with `flock`. */
  readonly hasFlock: boolean;
  /** False if each process has a network namespace of its own, as in containers. */
  readonly sharesNetwork: boolean;
  /** False if sockets can be created only in `/tmp`. */
  readonly holdsSockets: boolean;
  /** How many connections may wait to be accepted. */
  readonly backlog: number;
  /** The time for one callback, one sync and, at most, for waking a thread. */
  readonly callbackMs: number;
  readonly syncMs: number;
  readonly wakeUpMs: number;
  /** The probability that a thread loses the CPU for a while at a system call. */
  readonly preemption: number;
}

/** A machine with files, sockets and processes, which run a build of d-engine unchanged. */
export class Machine {
  readonly world: World;
  readonly traits: MachineTraits;
  readonly network: Network;
  readonly number: number;
  readonly files = new Files();
  /** The listeners on ports and abstract sockets. */
  readonly listeners = new Map<string, SimulatedServer>();
  /** The living processes, by pid. */
  readonly processes = new Map<number, SimulatedProcess>();
  /** How far the wall clock is ahead. */
  clockLeadMs = 0;
  /** Called when a file or directory is changed or synced. */
  onDiskWrite: ((inode: Inode) => void) | undefined;
  onOpenForWriting: ((process: SimulatedProcess, path: string) => void) | undefined;
  readonly #random: Prng;
  #lastPid: number;

  constructor(world: World, traits: MachineTraits, random: Prng, network: Network) {
    this.world = world;
    this.network = network;
    this.number = network.add(this);
    // A pid names one process in the whole run, and its thousands name the machine.
    this.#lastPid = this.number === 1 ? 100 : 1_000 * this.number;
    this.traits = traits;
    this.#random = random;
  }

  /** Starts a process. It exits at once unless the caller gives its thread something to do. */
  spawn(): SimulatedProcess {
    const process = new SimulatedProcess(this, ++this.#lastPid, this.#random.split("process"));
    this.processes.set(process.pid, process);
    return process;
  }
}
