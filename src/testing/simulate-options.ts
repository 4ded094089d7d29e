import { EngineError } from "../base/errors.ts";
import { nearest } from "../base/nearest.ts";
import { Prng } from "../simulator/prng.ts";
import type { ClusterPlan } from "../simulator/swarm/plan.ts";
import { FAULT_CLASSES, type FaultClass } from "./faults/fault-class.ts";

/** Options for a simulation. The same options, including the seed, always produce the same run. */
export interface SimulationOptions {
  /** Determines every random choice. An integer from 0 to 2^53 - 1. */
  readonly seed: number;
  /**
   * Number of voting members, from 1 to 7.
   * @defaultValue 3
   */
  readonly nodes?: number;
  /**
   * Number of learners, which replicate the data but do not vote, from 0 to 7.
   * @defaultValue 0
   */
  readonly learners?: number;
  /**
   * The fault classes to inject at random, or `"all"`. Faults start once the first leader is ready
   * and continue until the test calls `heal`.
   * @defaultValue []
   */
  readonly faults?: readonly FaultClass[] | "all";
  /**
   * Election timeout in milliseconds, from 50 to 60,000. The duration of faults scales with it.
   * @defaultValue 1000
   */
  readonly electionTimeoutMs?: number;
  /**
   * Size of a log segment in bytes: a multiple of 512, from 16 KiB to 16 MiB. Larger segments slow
   * the simulation down.
   * @defaultValue 131_072
   */
  readonly segmentBytes?: number;
  /**
   * The test fails if it has not finished after this many milliseconds of virtual time.
   * @defaultValue 600_000
   */
  readonly virtualMsMax?: number;
  /**
   * The test fails if it has not finished after this many simulated events, from 1 to 5,000,000.
   * @defaultValue 2_000_000
   */
  readonly eventsMax?: number;
}

/** The default values of `SimulationOptions`. */
export const SIMULATION_DEFAULTS = Object.freeze({
  nodes: 3,
  learners: 0,
  faults: Object.freeze([]) as readonly FaultClass[],
  electionTimeoutMs: 1_000,
  segmentBytes: 131_072,
  virtualMsMax: 600_000,
  eventsMax: 2_000_000,
});

export interface ResolvedSimulation {
  readonly seed: number;
  readonly faults: readonly FaultClass[];
  readonly virtualMsMax: number;
  readonly eventsMax: number;
  readonly plan: ClusterPlan;
}

/** Applies the defaults. Throws a single `INVALID_REQUEST` that lists every invalid option. */
export function resolveSimulation(options: SimulationOptions): ResolvedSimulation {
  const given = Object.fromEntries(Object.entries(options).filter(([, v]) => v !== undefined));
  const all = { ...SIMULATION_DEFAULTS, ...given } as Required<SimulationOptions>;
  const problems = Object.keys(given)
    .filter((name) => name !== "seed" && !(name in SIMULATION_DEFAULTS))
    .map((name) => {
      const meant = nearest(name, ["seed", ...Object.keys(SIMULATION_DEFAULTS)]);
      return `${name} is not an option${meant === undefined ? "" : `, did you mean ${meant}?`}`;
    });
  const check = (name: keyof SimulationOptions, min: number, max: number): void => {
    const value = all[name];
    if (typeof value === "number" && Number.isInteger(value) && value >= min && value <= max)
      return;
    problems.push(`${name} must be an integer from ${min} to ${max}, got ${String(value)}`);
  };
  check("seed", 0, Number.MAX_SAFE_INTEGER);
  check("nodes", 1, 7);
  check("learners", 0, 7);
  check("electionTimeoutMs", 50, 60_000);
  check("segmentBytes", 16 * 1024, 16 * 1024 * 1024);
  if (all.segmentBytes % 512 !== 0) problems.push("segmentBytes must be a multiple of 512");
  check("virtualMsMax", 1, Number.MAX_SAFE_INTEGER);
  check("eventsMax", 1, 5_000_000);
  const faults = all.faults === "all" ? FAULT_CLASSES : all.faults;
  for (const name of faults) {
    if (FAULT_CLASSES.includes(name)) continue;
    problems.push(`fault "${String(name)}" is not one of ${FAULT_CLASSES.join(", ")}`);
  }
  if (problems.length > 0) throw new EngineError("INVALID_REQUEST", problems.join("; "));
  return {
    seed: all.seed,
    faults: [...new Set(faults)],
    virtualMsMax: all.virtualMsMax,
    eventsMax: all.eventsMax,
    plan: planOf(all),
  };
}

/** The seed picks the disk and network speeds, from a fast LAN to a slow, jittery network. */
function planOf(options: Required<SimulationOptions>): ClusterPlan {
  const { seed, nodes, learners, electionTimeoutMs, segmentBytes } = options;
  const random = new Prng(seed).split("machines");
  return {
    seed,
    voters: nodes,
    learners,
    raft: {
      electionTimeoutMs,
      heartbeatIntervalMs: electionTimeoutMs / 10,
      appendEntriesMax: 4_096,
      inflightMessagesMax: 64,
      logCacheBytes: 64 * 1024 * 1024,
    },
    network: {
      latencyMs: random.logUniform(0.1, electionTimeoutMs / 50),
      jitterMs: random.logUniform(0.05, electionTimeoutMs / 50),
      reorder: random.chance(0.3),
    },
    disk: { syncMs: random.logUniform(0.1, electionTimeoutMs / 50), segmentBytes },
    stallChance: 0,
  };
}
