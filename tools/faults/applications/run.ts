import { Prng } from "../../../src/simulator/prng.ts";
import type { AppProcess } from "./app-process.ts";
import { Cluster } from "./cluster.ts";
import { inflict, layAmbush } from "./faults.ts";
import {
  type Action,
  isClusterAction,
  type Plan,
  type PlannedEvent,
  type Program,
  type TaskName,
} from "./plan.ts";
import { type Finding, Scene } from "./scene.ts";
import { Supervisor } from "./supervisor.ts";
import { Network } from "./system/network.ts";
import { QUIET_MS } from "./tenants/tenants.ts";
import { Channels } from "./workloads/channels.ts";
import { readHistory } from "./workloads/history.ts";
import { Jobs } from "./workloads/jobs.ts";
import { LEASE_MS, Locks } from "./workloads/locks.ts";
import { Reads } from "./workloads/reads.ts";
import { TenantSites } from "./workloads/tenant-sites.ts";
import { Transactions } from "./workloads/transactions.ts";
import { Updates } from "./workloads/updates.ts";
import { Writes } from "./workloads/writes.ts";

export interface RunOutcome {
  readonly seed: number;
  readonly findings: readonly Finding[];
  readonly counts: Readonly<Record<string, number>>;
  /** Equal for two runs only if their threads ran at the same times. */
  readonly hash: string;
  readonly simulatedMs: number;
}

/** Programs write densely for this long after an event. */
const busyMs = 400;
const ambushMs = 3_500;
/** All that is left after the last trouble must end within this time. */
const finishMs = 60_000;
/** Idle sessions end within seven minutes. After that, the disk must rest. */
const restMs = { from: 420_000, to: 480_000 };

/** Runs a plan. Each process loads one of the builds in `libs`. `print` gets what happens. */
export async function runPlan(
  plan: Plan,
  libs: readonly string[],
  print?: (line: string) => void,
): Promise<RunOutcome> {
  const scene = new Scene(print);
  const { world, findings, counts } = scene;
  const run = new Run(scene, plan, libs);
  const crash = (error: unknown): void =>
    scene.report("crash", String(Object(error).stack ?? error));
  const { stackTraceLimit } = Error;
  // A failed attempt stores its stack, whose size would make a seed depend on how it is run.
  if (plan.tenants) Error.stackTraceLimit = 0;
  process.on("unhandledRejection", crash);
  await run.play().catch(crash);
  Error.stackTraceLimit = stackTraceLimit;
  process.off("unhandledRejection", crash);
  run.clear();
  return { seed: plan.seed, findings, counts, hash: world.trace.hash, simulatedMs: world.nowMs };
}

class Run {
  readonly #scene: Scene;
  readonly #plan: Plan;
  readonly #supervisors: readonly Supervisor[];
  readonly #cluster: Cluster | undefined;
  readonly #writes: Writes;
  readonly #reads: Reads;
  readonly #updates: Updates;
  readonly #transactions: Transactions;
  readonly #locks: Locks;
  readonly #jobs: Jobs;
  readonly #channels: Channels;
  readonly #tenants: TenantSites | undefined;
  readonly #libs: readonly string[];

  constructor(scene: Scene, plan: Plan, libs: readonly string[]) {
    this.#scene = scene;
    this.#plan = plan;
    this.#libs = libs;
    this.#writes = new Writes(scene);
    this.#reads = new Reads(scene, this.#writes);
    this.#updates = new Updates(scene);
    this.#transactions = new Transactions(scene);
    this.#locks = new Locks(scene);
    this.#jobs = new Jobs(scene, () => this.#writes.addedJobs);
    this.#channels = new Channels(scene);
    this.#tenants =
      plan.tenants &&
      new TenantSites(scene, plan, plan.tenants, ({ program }) => this.#supervisorOf(program));
    const tasks: Record<TaskName, (process: AppProcess) => Promise<void>> = {
      writes: (process) => this.#writes.run(process),
      reads: (process) => this.#reads.run(process),
      updates: (process) => this.#updates.run(process),
      transactions: (process) => this.#transactions.run(process),
      locks: (process) => this.#locks.runLocks(process),
      leader: (process) => this.#locks.runLeader(process),
      worker: (process) => this.#jobs.runWorker(process),
      channels: (process) => this.#channels.run(process),
      schedule: (process) => this.#jobs.runSchedule(process),
      tenants: (process) => this.#tenants!.run(process),
    };
    const runTasks = (process: AppProcess): void => {
      for (const name of process.program.tasks)
        void tasks[name](process).catch((error: unknown) => {
          // The calls of a removed member end with its engine.
          if (scene.removed !== process.system.machine) throw error;
        });
    };
    const network = new Network(plan.delayMs);
    this.#supervisors = Array.from({ length: plan.machines }, (_, at) => {
      return new Supervisor(scene, plan, libs, new Prng(plan.seed, 1 + at), network, runTasks);
    });
    if (plan.machines > 1) this.#cluster = new Cluster(scene, this.#supervisors);
  }

  get #living(): AppProcess[] {
    return this.#supervisors.flatMap(({ living }) => [...living]);
  }

  #supervisorOf({ machine = 1 }: Program): Supervisor {
    return this.#supervisors[machine - 1]!;
  }

  async play(): Promise<void> {
    const scene = this.#scene;
    const { world, troubles } = scene;
    for (const event of this.#plan.events) this.#schedule(event);
    await world.run(Math.max(this.#plan.events.at(-1)!.atMs + ambushMs, this.#tenants?.endMs ?? 0));
    const unsettled = () =>
      this.#supervisors.every(({ isSettled }) => isSettled)
        ? this.#cluster?.unfinished
        : "not all programs are running, or a removed one is";
    if (!(await this.#await("progress", unsettled))) return;
    await world.run(Math.max(world.nowMs, troubles.endMs));
    // Each program makes its calls once more.
    for (const process of this.#living) process.stir();
    await world.run(world.nowMs + 100);
    scene.isQuiet = true;
    if (!(await this.#await("progress", () => this.#unfinished))) return;
    if (this.#tenants && !(await this.#finishTenants(this.#tenants))) return;
    if (this.#plan.rests) await this.#checkRest();
    if (!this.#tenants && !(await this.#audit())) return;
    for (const supervisor of this.#supervisors) supervisor.stop();
    await this.#await("stop", () => this.#living.map(({ name }) => `${name} runs`)[0]);
  }

  /** Ends the remaining processes. */
  clear(): void {
    for (const { machine } of this.#supervisors)
      for (const process of machine.processes.values()) process.kill();
  }

  get #unfinished(): string | undefined {
    for (const { name, pending } of this.#living)
      for (const { what } of pending) return `${name} is waiting for ${what}`;
    return (
      this.#reads.unfinished ??
      this.#locks.unfinished ??
      this.#jobs.unfinished ??
      this.#channels.unfinished
    );
  }

  #schedule({ atMs, leadMs, floods = false, action, ambush }: PlannedEvent): void {
    const scene = this.#scene;
    scene.world.scheduleAt(atMs - leadMs, () => {
      scene.busyUntilMs = atMs + busyMs;
      scene.floods = floods;
      for (const process of this.#living) process.stir();
    });
    scene.world.scheduleAt(atMs, () => {
      if (ambush !== undefined) {
        const target = this.#plan.programs[ambush.target as number]!;
        const lift = layAmbush(
          this.#supervisorOf(target),
          ({ program }) => program === target,
          ambush,
        );
        scene.world.schedule(ambushMs - 1, lift);
      }
      this.#act(action);
    });
  }

  #act(action: Action): void {
    const living = this.#living;
    if (action.kind === "contest") {
      this.#updates.startContest(
        living.filter(({ isActive }) => isActive),
        action.subject,
      );
      return;
    }
    if (!("target" in action)) {
      const fault = { ...action, kind: action.kind === "stopAll" ? "stop" : "kill" } as const;
      const { world, troubles, lastExitMs, lastFaultMs } = this.#scene;
      const calmSinceMs = Math.max(troubles.endMs, lastExitMs + LEASE_MS, lastFaultMs + LEASE_MS);
      const isClean = fault.kind === "stop" && calmSinceMs < world.nowMs;
      for (const process of living) {
        // A process that may not host loses its host at once.
        if (isClean && process.program.settings.mayHost) process.cleanStopMs = world.nowMs;
        inflict(this.#supervisorOf(process.program), process, fault);
      }
      return;
    }
    const { target } = action;
    const supervisor =
      target === "host"
        ? (this.#cluster?.leader ?? this.#supervisors[0]!)
        : this.#supervisorOf(this.#plan.programs[target]!);
    if (isClusterAction(action)) return this.#cluster!.act(supervisor, action);
    const process = supervisor.find(target);
    if (process === undefined) return;
    if (action.kind === "backlog") {
      process.tell(() => process.isActive && this.#writes.afterBacklog(process));
    } else if (action.kind === "deploy") {
      this.#scene.count("deploy");
      supervisor.replace(process, 0);
      this.#scene.world.schedule(action.durationMs, () => process.stop());
    } else inflict(supervisor, process, action);
  }

  async #checkRest(): Promise<void> {
    const scene = this.#scene;
    const { machine } = this.#supervisors[0]!;
    const sinceMs = scene.world.nowMs;
    await scene.world.run(sinceMs + restMs.from);
    machine.onDiskWrite = ({ path }) => scene.report("rest", `idle programs write ${path}`);
    await scene.world.run(sinceMs + restMs.to);
    machine.onDiskWrite = undefined;
    scene.count("rests");
  }

  /** Reads the store, and checks all calls against it. */
  #audit(): Promise<boolean> {
    const isDone = this.#inNewProcess(this.#libs, async (process) => {
      const history = await readHistory(process.client);
      this.#reads.check(history, this.#writes.check(history));
      this.#transactions.check(history);
      this.#channels.check();
      await this.#updates.check(process);
    });
    return this.#await("progress", () =>
      isDone() ? undefined : "a new process cannot read the store",
    );
  }

  async #finishTenants(tenants: TenantSites): Promise<boolean> {
    const { world, troubles } = this.#scene;
    await world.run(Math.max(world.nowMs, troubles.endMs + QUIET_MS));
    const isDone = this.#inNewProcess(this.#libs.slice(0, 1), (process) => tenants.finish(process));
    if (await world.run(world.nowMs + 5 * finishMs, isDone)) return true;
    this.#scene.report("stall", "a new process cannot empty the queue");
    return false;
  }

  /** Starts one more process for `work`. The returned function says whether that has succeeded. */
  #inNewProcess(
    libs: readonly string[],
    work: (process: AppProcess) => Promise<void>,
  ): () => boolean {
    let isDone = false;
    const supervisor = this.#supervisors.find(({ machine }) => machine !== this.#scene.removed)!;
    supervisor.spawn(
      { settings: { mayHost: true }, machine: supervisor.machine.number, tasks: [], startMs: 0 },
      async (process) => {
        await work(process);
        isDone = true;
      },
      libs,
    );
    return () => isDone;
  }

  /** Runs until `unfinished` returns nothing. Reports its text if that takes too long without troubles. */
  async #await(rule: Finding["rule"], unfinished: () => string | undefined): Promise<boolean> {
    const { world, troubles } = this.#scene;
    const sinceMs = world.nowMs;
    for (let what = unfinished(); what !== undefined; what = unfinished()) {
      // A vacancy that never ends must not excuse the wait forever.
      if (
        troubles.calmMs(sinceMs, world.nowMs) > finishMs ||
        world.nowMs - sinceMs > 5 * finishMs
      ) {
        this.#scene.report(rule, what);
        return false;
      }
      await world.run(world.nowMs + 500);
    }
    return true;
  }
}
