import type { EngineClient, EngineError } from "d-engine";
import { Prng } from "../../../../src/simulator/prng.ts";
import type { AppProcess } from "../app-process.ts";
import { inflict } from "../faults.ts";
import type { Plan } from "../plan.ts";
import type { Scene } from "../scene.ts";
import type { Supervisor } from "../supervisor.ts";
import { EPOCH_MS } from "../system/timers.ts";
import type { CallEnd, Site } from "../tenants/site.ts";
import type { TenantPlan } from "../tenants/tenant-plan.ts";
import { QUIET_MS, Tenants } from "../tenants/tenants.ts";

/** The queue may take this long to recover from a trouble, and from the end of a process. */
const recoveryMs = { trouble: 3_000, exit: 1_000 };

/** Runs the tenants' program in the simulated processes. */
export class TenantSites {
  /** The time from which the queue may be emptied. */
  readonly endMs: number;
  readonly #scene: Scene;
  readonly #plan: Plan;
  readonly #tenants: Tenants;
  readonly #supervisorOf: (process: AppProcess) => Supervisor;
  readonly #sites: ProcessSite[] = [];
  readonly #lastActionMs: number;

  constructor(
    scene: Scene,
    plan: Plan,
    tenants: TenantPlan,
    supervisorOf: (process: AppProcess) => Supervisor,
  ) {
    this.#scene = scene;
    this.#plan = plan;
    this.#supervisorOf = supervisorOf;
    this.#tenants = new Tenants(tenants, new Prng(plan.seed, 201), scene);
    for (const { atMs, action } of tenants.actions)
      scene.world.scheduleAt(atMs, () => this.#tenants.act(action));
    this.#lastActionMs = tenants.actions.at(-1)!.atMs;
    // The last process cannot read through a member that is still behind.
    const lagEndsMs = plan.events.map(({ atMs, action }) =>
      action.kind === "lag" ? atMs + action.durationMs : 0,
    );
    this.endMs = Math.max(this.#lastActionMs + QUIET_MS, ...lagEndsMs);
  }

  run(process: AppProcess): Promise<void> {
    return this.#tenants.join(this.#siteOf(process));
  }

  /** Empties the queue and judges the run. */
  async finish(process: AppProcess): Promise<void> {
    const { disturbances } = this.#tenants.journal;
    const disturb = (fromMs: number, toMs: number) =>
      disturbances.push({ from: EPOCH_MS + fromMs, to: EPOCH_MS + toMs });
    for (const { fromMs, toMs } of this.#scene.troubles.all)
      disturb(fromMs, toMs + recoveryMs.trouble);
    // The workers beside a member that has fallen behind hear late of everything.
    for (const { atMs, action } of this.#plan.events)
      if (action.kind === "lag") disturb(atMs, atMs + action.durationMs + recoveryMs.trouble);
    for (const { stoppedAt, endedAt } of this.#sites)
      if (stoppedAt < Infinity)
        disturbances.push({ from: stoppedAt, to: endedAt + recoveryMs.exit });
    await this.#tenants.finish(this.#siteOf(process));
  }

  #siteOf(process: AppProcess): Site {
    const site = new ProcessSite(process, this.#supervisorOf(process), this.#lastActionMs);
    this.#sites.push(site);
    return site;
  }
}

class ProcessSite implements Site {
  readonly name: string;
  readonly library: Site["library"];
  readonly client: EngineClient;
  readonly random: Prng;
  readonly #process: AppProcess;
  readonly #supervisor: Supervisor;
  readonly #killsUntilMs: number;

  constructor(process: AppProcess, supervisor: Supervisor, killsUntilMs: number) {
    this.name = process.name;
    this.library = process.library;
    this.client = process.client;
    this.random = process.system.random;
    this.#process = process;
    this.#supervisor = supervisor;
    this.#killsUntilMs = killsUntilMs;
  }

  get isRunning(): boolean {
    return this.#process.mustWork;
  }

  get stoppedAt(): number {
    const { scene, system, stoppedMs } = this.#process;
    const removedMs = scene.removed === system.machine ? scene.removedMs : Infinity;
    return EPOCH_MS + Math.min(stoppedMs, removedMs);
  }

  get endedAt(): number {
    return EPOCH_MS + this.#process.system.endedMs;
  }

  now(): number {
    return EPOCH_MS + this.#process.nowMs;
  }

  sleep(delayMs: number): Promise<void> {
    return this.#process.sleep(delayMs);
  }

  start(work: () => Promise<void>): void {
    this.#process.tell(work);
  }

  async attempt(
    what: string,
    call: Promise<unknown>,
    refusals: readonly string[],
  ): Promise<CallEnd> {
    let code: string | undefined;
    const mayFail = (error: EngineError): boolean => {
      code = error.code;
      return refusals.includes(code);
    };
    const { outcome } = await this.#process.attempt(what, call, { mayFail });
    return { outcome, code };
  }

  kill(afterMs: number): void {
    const process = this.#process;
    const fault = { kind: "kill", durationMs: this.random.logUniform(1, 4_000) } as const;
    if (process.nowMs < this.#killsUntilMs)
      process.scene.world.schedule(afterMs, () => inflict(this.#supervisor, process, fault));
  }

  note(text: string): void {
    this.#process.note(text);
  }
}
