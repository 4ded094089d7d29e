import type { SharedConfig } from "d-engine";
import { Prng } from "../../../src/simulator/prng.ts";
import type { MachineTraits } from "./system/machine.ts";
import { addressOf } from "./system/network.ts";
import { drawTenantPlan, type TenantPlan } from "./tenants/tenant-plan.ts";

export const TASKS = [
  "writes",
  "reads",
  "updates",
  "locks",
  "leader",
  "worker",
  "schedule",
] as const;
export type TaskName = (typeof TASKS)[number] | "transactions" | "channels" | "tenants";

/** A program that a supervisor keeps running. */
export interface Program {
  readonly settings: Omit<SharedConfig, "dataDir">;
  readonly tasks: readonly TaskName[];
  readonly startMs: number;
  /** The number of its machine. @defaultValue 1 */
  readonly machine?: number;
}

/** The index of a program, or whichever process is the host of the leader. */
export type Target = number | "host";

export interface Fault {
  readonly kind: "kill" | "stop" | "block" | "suspend" | "failSync" | "exhaust";
  readonly target: Target;
  /** How long the fault lasts, or how long the supervisor waits before it starts the program again. */
  readonly durationMs: number;
}

export type Action =
  | Fault
  /** Starts a new process, and stops the old one `durationMs` later. */
  | { readonly kind: "deploy"; readonly target: Target; readonly durationMs: number }
  | { readonly kind: "stopAll" | "killAll"; readonly durationMs: number }
  /** All processes update one record or counter without a pause. */
  | { readonly kind: "contest"; readonly subject: "record" | "counter" }
  /** A process writes just after thousands of keys have expired. */
  | { readonly kind: "backlog"; readonly target: Target }
  | ClusterAction;

/** What happens to the machine of `target`. */
export type ClusterAction = { readonly target: Target; readonly durationMs: number } & (
  | { readonly kind: "partition"; readonly cuts: (typeof CUTS)[number] }
  /** Unless it leads, it needs `durationMs` to fetch what another machine writes at once. */
  | { readonly kind: "lag" }
  | { readonly kind: "stopMachine" | "killMachine" | "remove" }
);

export function isClusterAction(action: Action): action is ClusterAction {
  return /^(partition|lag|stopMachine|killMachine|remove)$/.test(action.kind);
}

/** The directions that a partition cuts. `one` is only that toward the next machine. */
export const CUTS = ["in", "out", "both", "one"] as const;

/** A fault that strikes at a system call, and so in the middle of a start, a takeover or a stop. */
export interface Ambush extends Fault {
  readonly afterCalls: number;
}

export interface PlannedEvent {
  readonly atMs: number;
  readonly action: Action;
  /** The processes begin to write this long before the action. */
  readonly leadMs: number;
  /** Whether one process then sends more writes at once than may be in flight. */
  readonly floods?: boolean;
  readonly ambush: Ambush | undefined;
}

export interface Plan {
  readonly seed: number;
  readonly traits: MachineTraits;
  readonly machines: 1 | 3;
  /** The time from one machine to another. */
  readonly delayMs: number;
  readonly dataDir: string;
  readonly programs: readonly Program[];
  readonly events: readonly PlannedEvent[];
  /** Whether the run ends with idle minutes, in which the disk must come to rest. */
  readonly rests: boolean;
  /** Set if the programs run the tenants' queue instead of their usual tasks. */
  readonly tenants?: TenantPlan;
}

/** Every fifth seed has three machines. */
export function machinesOf(seed: number): Plan["machines"] {
  return seed % 5 === 0 ? 3 : 1;
}

/** Draws machines, the programs that share a directory on each, and what happens to them. */
export function drawPlan(seed: number): Plan {
  const random = new Prng(seed);
  const machines = machinesOf(seed);
  const programs =
    machines === 1
      ? Array.from({ length: random.between(2, 4) }, (_, at) => drawProgram(random, at))
      : [1, 2, 3].flatMap((machine) => drawMember(random, machine));
  let atMs = random.logUniform(5, 1_500) + (machines === 3 && random.chance(0.9) ? 2_500 : 0);
  const events = Array.from({ length: random.between(1, 5) }, (_, at) => {
    if (at > 0) atMs += random.logUniform(20, 8_000);
    const event = drawEvent(random, atMs, programs.length);
    if (machines === 1 || random.chance(0.5)) return event;
    return { ...event, action: drawClusterAction(random, programs.length) };
  });
  if (machines === 3 && random.chance(0.05)) {
    const action = { kind: "remove", target: drawTarget(random, 3), durationMs: 0 } as const;
    events.push({ atMs: atMs + 1_000, action, leadMs: 1, ambush: undefined });
  }
  return {
    seed,
    machines,
    traits: drawTraits(random),
    // The long path does not fit in a socket's address.
    dataDir: random.chance(0.1) ? `/${"d".repeat(random.between(60, 140))}` : "/data",
    programs: withChannels(programs, new Prng(seed, 100)),
    events,
    rests: machines === 1 && random.chance(0.04),
    delayMs: random.logUniform(0.05, 10),
  };
}

/**
 * Keeps the machines and faults of a plan, and lets its programs run the tenants' queue. That draws from a
 * stream of its own.
 */
export function withTenants(plan: Plan): Plan {
  const random = new Prng(plan.seed, 200);
  const events = plan.events.map((event) => {
    const isAboutTasks = event.action.kind === "contest" || event.action.kind === "backlog";
    return isAboutTasks ? { ...event, action: drawFault(random, plan.programs.length) } : event;
  });
  const faultsAtMs = events.map(({ atMs }) => atMs);
  const fromMs = plan.machines === 1 ? 600 : 3_000;
  const mayFillStore = random.chance(0.25);
  const tenants = drawTenantPlan(random, {
    fromMs,
    toMs: Math.max(fromMs + 12_000, faultsAtMs.at(-1)! + 3_000),
    actions: random.between(10, 30),
    faultsAtMs,
    mayFillStore,
  });
  const programs = plan.programs.map((program): Program => {
    const settings = { ...program.settings, ...(mayFillStore && { storeBytesMax: 2 ** 21 }) };
    return { ...program, settings, tasks: ["tenants"] };
  });
  return { ...plan, events, programs, tenants };
}

/** A third of the runs use channels. They draw from their own stream, so the rest of a seed's plan stays. */
function withChannels(programs: readonly Program[], random: Prng): readonly Program[] {
  if (!random.chance(0.33)) return programs;
  return programs.map((program) =>
    random.chance(0.8) ? { ...program, tasks: [...program.tasks, "channels"] } : program,
  );
}

function drawMember(random: Prng, machine: number): Program[] {
  const address = (id: number) => `${addressOf(id)}:9081`;
  const initialCluster = [1, 2, 3].map((id) => `${id}=${address(id)}`).join();
  const member = { nodeId: machine, listen: address(machine), initialCluster };
  return Array.from({ length: random.pick([1, 1, 1, 2, 2, 3]) }, (_, at) => {
    const { settings, ...program } = drawProgram(random, at);
    const { inThread: staysOnMain, ...rest } = settings;
    const own = { ...rest, ...member, ...(staysOnMain && { inThread: false }) };
    const tasks: TaskName[] = random.chance(0.5) ? ["transactions"] : [];
    return { ...program, tasks: [...program.tasks, ...tasks], settings: own, machine };
  });
}

function drawClusterAction(random: Prng, programs: number): Action {
  const weights = { partition: 8, lag: 3, stopMachine: 2, killMachine: 2, stopAll: 2 };
  const kind = random.weighted(weights);
  const isLong = kind === "lag" || (kind !== "stopAll" && random.chance(0.6));
  const durationMs = isLong ? random.uniform(4_000, 30_000) : random.logUniform(10, 4_000);
  if (kind === "stopAll") return { kind, durationMs };
  const target = kind === "lag" ? random.below(programs) : drawTarget(random, programs);
  if (kind === "partition") return { kind, target, durationMs, cuts: random.pick(CUTS) };
  return { kind, target, durationMs };
}

function drawTraits(random: Prng): MachineTraits {
  const platform = random.chance(0.8) ? "linux" : "darwin";
  return {
    platform,
    hasFlock: random.chance(0.7),
    sharesNetwork: platform === "darwin" || random.chance(0.7),
    holdsSockets: random.chance(0.9),
    backlog: platform === "darwin" ? 128 : 511,
    callbackMs: random.logUniform(0.01, 0.2),
    syncMs: random.logUniform(0.1, 10),
    wakeUpMs: random.logUniform(0.02, 2),
    preemption: random.pick([0, 0, 0.002, 0.02]),
  };
}

function drawProgram(random: Prng, index: number): Program {
  const settings = {
    inThread: random.chance(0.15),
    mayHost: index === 0 || random.chance(0.9),
    exactlyOnce: random.chance(0.92),
    // A host that does not listen hands over to such a process.
    ...(random.chance(0.08) && { listen: "127.0.0.1:9081" }),
  };
  const tasks = TASKS.filter((task) => random.chance(task === "writes" ? 0.8 : 0.35));
  return { settings, tasks, startMs: random.logUniform(0.1, 500) };
}

function drawEvent(random: Prng, atMs: number, programs: number): PlannedEvent {
  const action = drawAction(random, programs);
  const changesProcesses = /kill|stop|deploy/.test(action.kind);
  const afterCalls = Math.floor(random.logUniform(1, 300));
  const ambush =
    changesProcesses && random.chance(0.5)
      ? { ...drawFault(random, programs), target: random.below(programs), afterCalls }
      : undefined;
  return { atMs, action, leadMs: random.logUniform(0.1, 30), floods: random.chance(0.01), ambush };
}

function drawAction(random: Prng, programs: number): Action {
  const weights = { fault: 60, deploy: 20, stopAll: 4, killAll: 3, contest: 8, backlog: 0.5 };
  const kind = random.weighted(weights);
  if (kind === "fault") return drawFault(random, programs);
  if (kind === "contest") return { kind, subject: random.pick(["record", "counter"]) };
  const durationMs = random.logUniform(1, 3_000);
  if (kind === "stopAll" || kind === "killAll") return { kind, durationMs };
  const target = drawTarget(random, programs);
  return kind === "deploy" ? { kind, target, durationMs } : { kind, target };
}

function drawFault(random: Prng, programs: number): Fault {
  const weights = { kill: 8, stop: 6, block: 7, suspend: 3, failSync: 1, exhaust: 1 };
  const kind = random.weighted(weights);
  const outlastsTimeouts = (kind === "block" || kind === "suspend") && random.chance(0.6);
  const durationMs = outlastsTimeouts ? random.uniform(4_000, 35_000) : random.logUniform(1, 4_000);
  return { kind, target: drawTarget(random, programs), durationMs };
}

function drawTarget(random: Prng, programs: number): Target {
  return random.chance(0.6) ? "host" : random.below(programs);
}
