import { setTimeout as sleep } from "node:timers/promises";
import { assertNever } from "../../../../../src/base/invariant.ts";
import { machineMs, PATIENCE_MS, Prng } from "../../../../harness/index.ts";
import { nextPageFile } from "../../page-files.ts";
import { times } from "../draws.ts";
import { Journal } from "../journal.ts";
import type { RoundSetup } from "../participant-process.ts";
import { RoundControl } from "../round-control.ts";
import {
  type ApplicationOptions,
  drawIncidents,
  type Incident,
  longestWaitMs,
} from "./application-plan.ts";
import { Customers } from "./customers.ts";
import { type Instance, Machine } from "./machine.ts";
import type { ShopEvent, StoreSample } from "./shop-events.ts";

const processes = 3;

/** Takes the shop through its incidents, and writes the journal by which the run is judged. */
export class ApplicationRound {
  readonly #options: ApplicationOptions;
  readonly #control = new RoundControl(sleep);
  readonly #journal: Journal<ShopEvent>;
  readonly #machine: Machine;
  readonly #customers: Customers;
  readonly #random: Prng;
  readonly #waitMs: number;
  #hasCleaned = false;

  constructor(setup: RoundSetup<ApplicationOptions>) {
    this.#options = setup.planOptions;
    this.#journal = new Journal(setup.folder);
    this.#machine = new Machine(setup, this.#control, this.#journal);
    this.#customers = new Customers(this.#options, this.#machine, this.#control, this.#journal);
    this.#random = new Prng(this.#options.seed).split("victims");
    this.#waitMs = longestWaitMs(this.#options.minutes);
  }

  /** Starts on `oldBuild`, if there is one. All processes are gone when this resolves. */
  async run(oldBuild: string | undefined): Promise<void> {
    using journal = this.#journal;
    const violations = await this.#control.run(this.#play(oldBuild));
    await this.#machine.killAll();
    for (const violation of violations) journal.write({ kind: "violation", ...violation });
  }

  async #play(oldBuild: string | undefined): Promise<void> {
    const { minutes } = this.#options;
    await this.#unlessStuck("the start", this.#open(oldBuild));
    this.#journal.write({ kind: "began", minutes, upgrades: oldBuild !== undefined });
    const beganMs = machineMs();
    const reach = (afterMs: number) => sleep(Math.max(0, beganMs + afterMs - machineMs()));
    const closing = new AbortController();
    const load = this.#customers.run(closing.signal);
    void this.#control.inBackground(this.#keepSampling(closing.signal));
    for (const { name, afterMs } of drawIncidents(this.#options)) {
      if (name === "upgrade" && oldBuild === undefined) continue;
      await reach(afterMs);
      const fromMs = machineMs();
      console.error(`${((fromMs - beganMs) / 1_000).toFixed(0)} s: ${name}`);
      await this.#unlessStuck(name, this.#inflict(name));
      this.#journal.write({ kind: "incident", name, fromMs });
    }
    await reach(minutes * 60_000);
    closing.abort();
    this.#journal.write({ kind: "ended", ...this.#customers.counts });
    await this.#unlessStuck("a customer's request", load);
    await this.#unlessStuck("the last jobs", this.#drain());
    await this.#unlessStuck("the cleaning of page files", this.#awaitCleaning());
    await this.#unlessStuck("the last restore", this.#closeBooks());
  }

  async #open(build: string | undefined): Promise<void> {
    const instances = times(processes, () => this.#machine.spawn(build));
    await instances[0]!.call("install");
    await Promise.all(instances.map((instance) => this.#machine.serve(instance)));
  }

  async #keepSampling(signal: AbortSignal): Promise<void> {
    for (let count = 1; !signal.aborted; count++) {
      for (const instance of this.#machine.serving) await this.#sample(instance, count % 3 === 0);
      await sleep(Math.min(5_000, this.#waitMs));
    }
  }

  async #sample(instance: Instance, isThorough: boolean): Promise<StoreSample | undefined> {
    const sampled = await this.#machine.attempt(instance, (shop) =>
      shop.call("sample", isThorough),
    );
    if (sampled?.value?.cleanings) this.#hasCleaned = true;
    return sampled?.value;
  }

  async #inflict(name: Incident): Promise<void> {
    const machine = this.#machine;
    const host = await machine.host();
    // Taking the newest guest spares the other one.
    const guest = machine.serving.filter((instance) => instance !== host).at(-1)!;
    switch (name) {
      case "upgrade":
      case "deploy":
        for (const instance of this.#random.shuffle(machine.serving)) {
          await this.#replace(instance, "close");
          await sleep(this.#waitMs / 10);
        }
        return;
      case "kill host":
        if (this.#random.below(2) === 0) await nextPageFile(machine.dataDir, this.#waitMs / 3);
        return await this.#replace(host, "kill");
      case "kill guest":
        return await this.#replace(guest, "kill");
      case "restart guest":
        return await this.#replace(guest, "close");
      case "lose machine":
        return await this.#loseMachine();
      default:
        assertNever(name);
    }
  }

  /** A process manager starts the new process before it stops the old one, except after a crash. */
  async #replace(instance: Instance, how: "close" | "kill"): Promise<void> {
    if (how === "close") await this.#machine.serve();
    await this.#machine.end(instance, how);
    if (how === "kill") await this.#machine.serve();
  }

  /** Follows "Recover a lost machine" in docs/backups.md. */
  async #loseMachine(): Promise<void> {
    const machine = this.#machine;
    const ask = () => machine.request((shop) => shop.call("savedBeforeMs"));
    // A backup that reports a long lag, or none, would be allowed to lose everything.
    const fromMs = machineMs();
    await this.#control.until(async () => (await ask()) > fromMs || undefined);
    await sleep(this.#random.between(300, 1_500));
    const savedBeforeMs = Math.max(fromMs, await ask());
    await machine.killAll();
    this.#journal.write({ kind: "lost", savedBeforeMs });
    this.#customers.allowLoss(savedBeforeMs);
    await machine.restore();
    await Promise.all(times(processes, () => machine.serve()));
    await machine.command("snapshot", "upload");
  }

  async #drain(): Promise<void> {
    const machine = this.#machine;
    for (const instance of machine.serving) await instance.call("stopSchedule");
    const lateMs = machineMs() + PATIENCE_MS;
    const isLate = () => machineMs() > lateMs;
    await this.#control.until(async () => {
      const open = await machine.request((shop) => shop.call("openJobs"));
      if (open.length > 0 && isLate()) this.#control.stop("every job ends", open.join("; "));
      return open.length === 0 || undefined;
    });
    await machine.request((shop) => shop.call("keepNothing"));
    const pids = machine.serving.map(({ pid }) => pid);
    await this.#control.untilNoKeys(
      () => machine.request((shop) => shop.call("leftoverKeys", pids)),
      isLate,
    );
  }

  /** An idle store aims for one and a half times the size of its live pages. */
  async #awaitCleaning(): Promise<void> {
    for (; ; await sleep(500)) {
      const store = await this.#sample(await this.#machine.host(), false);
      if (store && this.#hasCleaned && store.pageFileBytes <= 2 * store.pageLiveBytes) return;
    }
  }

  /** After a clean stop, the backups that retention has left must hold everything. */
  async #closeBooks(): Promise<void> {
    const machine = this.#machine;
    await this.#readBooks("store", await machine.host());
    await Promise.all(machine.serving.map((instance) => machine.end(instance, "close")));
    await machine.restore();
    await this.#readBooks("last backup", machine.spawn());
  }

  async #readBooks(of: "store" | "last backup", instance: Instance): Promise<void> {
    const { accounts, versions } = await instance.call("readAll");
    for (const [id, version] of versions.entries()) this.#customers.checkProduct(id, version);
    this.#journal.write({ kind: "books", of, accounts });
  }

  async #unlessStuck(what: string, work: Promise<void>): Promise<void> {
    const limitMs = PATIENCE_MS + this.#waitMs;
    const stuck = () => this.#control.stop("nothing hangs", `waited ${limitMs} ms for ${what}`);
    const timer = setTimeout(stuck, limitMs);
    await work.finally(() => clearTimeout(timer));
  }
}
