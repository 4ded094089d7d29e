import { EngineError } from "../../base/errors.ts";
import { isFunction } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import type { StateMachine } from "../../raft/ports/state-machine.ts";
import type { CreateMachine } from "../../simulator/cluster/node-setup.ts";
import type { Prng } from "../../simulator/prng.ts";
import { resolveSimulation, type SimulationOptions } from "../simulate-options.ts";
import { Simulation } from "../simulation.ts";
import type { SimulationResult } from "../simulation-result.ts";
import { AppliedRecord } from "./applied-record.ts";
import { type AnsweredCommand, CommandLoad } from "./command-load.ts";
import { WatchedMachine } from "./watched-machine.ts";

/** Options for `simulateStateMachine`. */
export interface StateMachineOptions<Machine extends StateMachine<unknown>>
  extends SimulationOptions {
  /** Creates an empty state machine. Called every time a node starts. */
  readonly create: () => Machine;
  /** Generates the next command. Use `random` for every random choice. */
  readonly command: (random: Prng) => Uint8Array;
  /**
   * Summarizes the state as a string. Equal states must give equal strings, however they were
   * reached. It is called after every entry on every node, so keep it cheap.
   */
  readonly fingerprint: (machine: Machine) => string;
  /**
   * Checks the final state, and throws if it is wrong. Called once per node, after all nodes have
   * applied the same entries.
   */
  readonly verify?: (machine: Machine, run: StateMachineRun) => void;
  /**
   * Number of callers that propose commands concurrently, from 1 to 100.
   * @defaultValue 3
   */
  readonly callers?: number;
  /**
   * How long to propose commands under faults, in milliseconds of virtual time.
   * @defaultValue 20_000
   */
  readonly loadMs?: number;
}

/** The commands proposed during a run, as passed to `verify`. */
export interface StateMachineRun {
  /** Commands that returned a result, in order of completion, which may differ from log order. */
  readonly answered: readonly AnsweredCommand[];
  /** Commands with an unknown outcome. Each was applied at most once. */
  readonly unknown: readonly Uint8Array[];
}

/** Statistics of a successful state machine simulation. */
export interface StateMachineResult extends SimulationResult {
  /** The number of commands that returned a result. */
  readonly answered: number;
  /** The number of commands with an unknown outcome. */
  readonly unknown: number;
}

const checkMachine = declareCall("simulateStateMachine", {
  create: isFunction,
  command: isFunction,
  fingerprint: isFunction,
});

/**
 * Runs your state machine on every node of a simulated cluster under faults, and checks what the
 * engine relies on. The same entries must produce the same state and results on every node, and on
 * replay. `validate` must not change the state, commands must not be modified, and `lastApplied`
 * must track the log.
 *
 * Finally all faults are healed and the nodes must converge, and then converge again after a power
 * failure forces them all to replay their logs.
 *
 * @throws SimulationError if a check fails, `verify` throws, or too few commands were answered
 *
 * @example
 * await simulateStateMachine({
 *   seed: 1,
 *   faults: "all",
 *   create: () => new Counter(),
 *   command: (random) => new Uint8Array(random.between(1, 10)),
 *   fingerprint: (counter) => String(counter.total),
 * });
 */
export async function simulateStateMachine<Machine extends StateMachine<unknown>>(
  options: StateMachineOptions<Machine>,
): Promise<StateMachineResult> {
  const {
    create,
    command,
    fingerprint,
    verify,
    callers = 3,
    loadMs = 20_000,
    ...rest
  } = options ?? {};
  checkMachine({ create, command, fingerprint });
  checkLoad(callers, loadMs);
  const record = new AppliedRecord();
  const starts = new Map<number, number>();
  const createMachine: CreateMachine = (nodeId, watch) => {
    const start = (starts.get(nodeId) ?? 0) + 1;
    starts.set(nodeId, start);
    const report = (problem: string): void =>
      simulation.cluster.witness.report("state machine", problem);
    const machine = create();
    return new WatchedMachine({
      machine,
      fingerprint,
      nodeId,
      start,
      record,
      onApplied: watch.applied,
      report,
    });
  };
  const simulation = new Simulation(resolveSimulation(rest), createMachine);
  const load = new CommandLoad(simulation, command);
  const result = await simulation.run(async () => {
    await loadUnderFaults(simulation, load, { callers, loadMs });
    await converge(simulation);
    for (const node of simulation.cluster.nodes) node.crash("power");
    simulation.faults.heal();
    await converge(simulation);
    for (const node of simulation.cluster.nodes) {
      verify?.((node.machine as WatchedMachine<Machine>).machine, load);
    }
  });
  return { ...result, answered: load.answered.length, unknown: load.unknown.length };
}

function checkLoad(callers: number, loadMs: number): void {
  const problems: string[] = [];
  if (!Number.isInteger(callers) || callers < 1 || callers > 100) {
    problems.push(`callers must be an integer from 1 to 100, got ${callers}`);
  }
  if (!(loadMs > 0)) problems.push(`loadMs must be greater than 0, got ${loadMs}`);
  if (problems.length > 0) throw new EngineError("INVALID_REQUEST", problems.join("; "));
}

async function loadUnderFaults(
  simulation: Simulation,
  load: CommandLoad,
  { callers, loadMs }: { readonly callers: number; readonly loadMs: number },
): Promise<void> {
  const { world } = simulation.cluster;
  const running = Array.from({ length: callers }, (_, index) =>
    load.run(simulation.random.split(`caller ${index + 1}`)),
  );
  await world.sleep(loadMs);
  simulation.faults.heal();
  // Keep the load running after healing, so that commands succeed even if none did under faults.
  await world.sleep(calmElectionTimeouts * simulation.options.plan.raft.electionTimeoutMs);
  load.stop();
  await Promise.all(running);
  if (load.answered.length >= answeredMin) return;
  throw new Error(
    `only ${load.answered.length} commands were answered, but a meaningful run needs ` +
      `${answeredMin}; check that validate accepts the generated commands`,
  );
}

/** Waits until every node has applied the leader's whole log. */
async function converge({ cluster, options }: Simulation): Promise<void> {
  const { world, nodes } = cluster;
  const deadlineMs = world.nowMs + agreeElectionTimeouts * options.plan.raft.electionTimeoutMs;
  for (;;) {
    const status = cluster.leader?.driver?.status();
    const agreed = nodes.every(({ machine }) => machine?.lastApplied === status?.last.index);
    if (status?.leaderReady === true && agreed) return;
    if (world.nowMs > deadlineMs) throw new Error("the nodes did not converge on the same state");
    await world.sleep(agreeStepMs);
  }
}

/** Minimum number of answered commands. With fewer, even a broken state machine could pass. */
const answeredMin = 10;
/** How long the load continues after healing, in election timeouts. */
const calmElectionTimeouts = 10;
/** How long the nodes may take to recover and catch up, in election timeouts. */
const agreeElectionTimeouts = 60;
const agreeStepMs = 20;
