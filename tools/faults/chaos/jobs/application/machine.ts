import { execFile } from "node:child_process";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { cliOf, PATIENCE_MS } from "../../../../harness/index.ts";
import type { Journal } from "../journal.ts";
import { ParticipantProcess, type RoundSetup } from "../participant-process.ts";
import type { RoundControl } from "../round-control.ts";
import { type ApplicationOptions, BACKUP_KEY } from "./application-plan.ts";
import type { ShopEvent } from "./shop-events.ts";
import type { ShopProcess } from "./shop-process.ts";

export type Instance = ParticipantProcess<ShopProcess>;

/** A busy machine may make any call time out. */
const timeouts = ["CONNECTION_TIMEOUT", "OUTCOME_UNKNOWN", "CLUSTER_UNAVAILABLE"];

/** The shop's process manager and load balancer. */
export class Machine {
  /** The processes that get requests, oldest first. */
  serving: readonly Instance[] = [];
  readonly dataDir: string;
  readonly #setup: RoundSetup<ApplicationOptions>;
  readonly #control: RoundControl;
  readonly #journal: Journal<ShopEvent>;
  readonly #all: Instance[] = [];
  #requests = 0;

  constructor(
    setup: RoundSetup<ApplicationOptions>,
    control: RoundControl,
    journal: Journal<ShopEvent>,
  ) {
    this.#setup = setup;
    this.#control = control;
    this.#journal = journal;
    this.dataDir = join(setup.folder, "data");
  }

  /** Starts a process that neither works nor gets requests. */
  spawn(build = this.#setup.build): Instance {
    this.#control.signal.throwIfAborted();
    const onCrash = (message: string) => this.#control.stop("no process stops by itself", message);
    this.#all.push(new ParticipantProcess({ ...this.#setup, build, mayHost: true }, onCrash));
    return this.#all.at(-1)!;
  }

  async serve(instance = this.spawn()): Promise<void> {
    await instance.call("work");
    this.serving = [...this.serving, instance];
  }

  async end(instance: Instance, how: "close" | "kill"): Promise<void> {
    this.serving = this.serving.filter((other) => other !== instance);
    if (how === "close") await instance.call("close");
    await instance.kill();
  }

  async killAll(): Promise<void> {
    await Promise.all(this.#all.map((instance) => this.end(instance, "kill")));
  }

  host(): Promise<Instance> {
    return this.#control.until(async () => {
      const hostPid = await this.request((instance) => instance.hostPid());
      return this.serving.find(({ pid }) => pid === hostPid);
    });
  }

  /** Sends a request to one process after another, until it gets a response. */
  async request<T>(send: (instance: Instance) => Promise<T>): Promise<T> {
    const { value } = await this.#control.until(() => {
      const instance = this.serving[this.#requests++ % this.serving.length];
      return instance && this.attempt(instance, send);
    });
    return value;
  }

  /** Resolves to `undefined` if the process was stopped or the call timed out. Other errors reject. */
  async attempt<T>(
    instance: Instance,
    send: (instance: Instance) => Promise<T>,
  ): Promise<{ value: T } | undefined> {
    try {
      const value = await send(instance);
      // A response from a lost machine must not count as newer than the loss.
      return instance.isKilled ? undefined : { value };
    } catch (error) {
      const { code = "", message } = error as NodeJS.ErrnoException;
      if (!this.serving.includes(instance) && code !== "ERR_ASSERTION") return undefined;
      if (!timeouts.includes(code)) throw error;
      this.#journal.write({ kind: "reported", code, message });
      return undefined;
    }
  }

  /** Deletes the data directory, and restores it from the backups. */
  async restore(): Promise<void> {
    await rm(this.dataDir, { recursive: true });
    await this.command("snapshot", "restore", join(this.#setup.folder, "backups"));
  }

  async command(...args: string[]): Promise<void> {
    await promisify(execFile)(
      process.execPath,
      [cliOf(this.#setup.build), ...args, "--data-dir", this.dataDir],
      {
        env: { ...process.env, D_ENGINE__BACKUP__KEY: BACKUP_KEY },
        signal: this.#control.signal,
        timeout: PATIENCE_MS,
      },
    );
  }
}
