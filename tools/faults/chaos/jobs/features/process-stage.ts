import { mkdirSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { machineMs } from "../../../../harness/index.ts";
import { Crew } from "../crew.ts";
import { Journal } from "../journal.ts";
import type { ParticipantProcess, RoundSetup } from "../participant-process.ts";
import type { RoundReport } from "../round-report.ts";
import type { FeatureEntry, FeatureEvent } from "./feature-events.ts";
import { drawFeaturePlan, type Fault, type FeatureOptions } from "./feature-plan.ts";
import { FeatureRound, type Stage } from "./feature-round.ts";
import type { ProcessActor } from "./process-actor.ts";
import { repairedPath } from "./process-site.ts";

/** Plays the round `features` with real processes, which are all gone when this resolves. */
export async function runFeatureRound(setup: RoundSetup<FeatureOptions>): Promise<RoundReport> {
  mkdirSync(setup.folder, { recursive: true });
  await using stage = new ProcessStage(setup);
  return await stage.round.run();
}

class ProcessStage implements Stage, AsyncDisposable {
  readonly pollMs = 5;
  readonly quietMsMax = 25_000;
  readonly round: FeatureRound;
  readonly #folder: string;
  readonly #journal: Journal<FeatureEvent>;
  readonly #crew: Crew<ProcessActor>;

  constructor(setup: RoundSetup<FeatureOptions>) {
    const plan = drawFeaturePlan(setup.planOptions);
    this.#folder = setup.folder;
    this.#journal = new Journal(setup.folder);
    this.round = new FeatureRound(plan, this);
    this.#crew = new Crew(setup, plan.workers.length, this.round.control);
  }

  now(): number {
    return machineMs();
  }

  sleep(delayMs: number): Promise<void> {
    return sleep(delayMs);
  }

  write(event: FeatureEvent): void {
    this.#journal.write(event);
  }

  read(): FeatureEntry[] {
    return this.#journal.read();
  }

  actor(at?: number): ParticipantProcess<ProcessActor> {
    return at === undefined ? this.#crew.observer : this.#crew.workers[at]!;
  }

  workerIds(): number[] {
    return this.#crew.workers.map(({ pid }) => pid);
  }

  findHost(): Promise<number | undefined> {
    return this.#crew.findHost();
  }

  async strike({ kind, forMs }: Fault, at: number): Promise<void> {
    const victim = this.actor(at);
    if (kind === "freeze") return await victim.freeze(forMs);
    if (kind === "block") return await victim.block(forMs, false);
    if (kind === "restart") await victim.call("shutDown", forMs);
    await victim.kill();
    this.#crew.replace(at);
  }

  calm(): void {
    // All faults are in the plan.
  }

  repair(): void {
    writeFileSync(repairedPath(this.#folder), "");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#crew.killAll();
    this.#journal[Symbol.dispose]();
  }
}
