import { isEngineError } from "../../base/errors.ts";
import type { SimulatedNode } from "../../simulator/cluster/simulated-node.ts";
import type { Prng } from "../../simulator/prng.ts";
import type { Simulation } from "../simulation.ts";

/** A command that was applied, with its result. */
export interface AnsweredCommand {
  /** The bytes that were proposed. */
  readonly command: Uint8Array;
  /** What `apply` returned on the leader. */
  readonly result: unknown;
}

/** Simulated callers that each propose one command at a time to the presumed leader. */
export class CommandLoad {
  readonly answered: AnsweredCommand[] = [];
  /** Commands with an unknown outcome. Each was applied at most once. */
  readonly unknown: Uint8Array[] = [];
  readonly #simulation: Simulation;
  readonly #command: (random: Prng) => Uint8Array;
  #stopped = false;

  constructor(simulation: Simulation, command: (random: Prng) => Uint8Array) {
    this.#simulation = simulation;
    this.#command = command;
  }

  /** Runs one caller until `stop` is called. */
  async run(random: Prng): Promise<void> {
    const { world } = this.#simulation.cluster;
    while (!this.#stopped) {
      await world.sleep(random.exponential(meanDelayMs));
      const node = this.#choose(random);
      if (!this.#stopped && node.driver !== undefined) {
        await this.#propose(node, this.#command(random));
      }
    }
  }

  stop(): void {
    this.#stopped = true;
  }

  #choose(random: Prng): SimulatedNode {
    const { leader, nodes } = this.#simulation.cluster;
    return leader === undefined || random.chance(wrongNodeChance) ? random.pick(nodes) : leader;
  }

  async #propose(node: SimulatedNode, command: Uint8Array): Promise<void> {
    const { process } = node;
    if (process === undefined) return;
    const sent = command.slice();
    await new Promise<void>((resolve) => {
      process.whenEnded(resolve);
      process.enter(() => {
        const { driver } = node;
        if (driver === undefined) {
          resolve();
          return;
        }
        driver
          .propose(sent, (result) => result, { timeoutMs })
          .then(
            (result) => {
              this.answered.push({ command, result });
              resolve();
            },
            (error: unknown) => {
              this.#failed(command, error);
              resolve();
            },
          );
      });
    });
  }

  #failed(command: Uint8Array, error: unknown): void {
    if (!isEngineError(error)) {
      this.#simulation.cluster.witness.report("propose", String(error));
    } else if (error.outcome === "unknown") this.unknown.push(command);
  }
}

const meanDelayMs = 40;
const timeoutMs = 5_000;
/** Probability that a caller picks a random node instead of the leader. */
const wrongNodeChance = 0.1;
