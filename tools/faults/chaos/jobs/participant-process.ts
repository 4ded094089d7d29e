import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { CalledProcess, type Calls, type Exit } from "../../../harness/index.ts";
import { MEASURED_ENVIRONMENT } from "../leaks/read-usage.ts";
import type { ApplicationOptions } from "./application/application-plan.ts";
import type { FeatureOptions } from "./features/feature-plan.ts";
import type { PlanOptions } from "./plan.ts";
import type { SetbackOptions } from "./setbacks/setback-plan.ts";

export type RoundOptions = PlanOptions | FeatureOptions | SetbackOptions;

export interface RoundSetup<Options = RoundOptions> {
  /** The built checkout under test. */
  readonly build: string;
  /** A new folder for the data directory and the journal. */
  readonly folder: string;
  readonly planOptions: Options;
}

export interface ParticipantSetup extends RoundSetup<RoundOptions | ApplicationOptions> {
  readonly mayHost: boolean;
}

/** The calls that a participant of any round serves. */
interface CommonCalls {
  hostPid(): number | undefined;
  block(forMs: number, computes: boolean): void;
}

const script = join(import.meta.dirname, "participant-main.ts");

/** A child process that shares the round's directory, and runs the `Role` of that round. */
export class ParticipantProcess<Role> extends CalledProcess<Role> {
  /** Whether `kill` was called. */
  isKilled = false;
  readonly #common = this as unknown as Calls<CommonCalls>;

  /** Calls `onCrash` with the end of the output if the process exits without being killed. */
  constructor(setup: ParticipantSetup, onCrash: (message: string) => void) {
    const isMeasured = setup.planOptions.round === "application";
    const env = { ...process.env, ...(isMeasured && MEASURED_ENVIRONMENT) };
    super({ env, execArgs: ["--expose-gc"], script, args: [JSON.stringify(setup)] });
    void this.exited.then(() => this.isKilled || onCrash(this.exitMessage));
  }

  hostPid(): Promise<number | undefined> {
    return this.#common.call("hostPid");
  }

  /** Blocks the event loop, with a computation or a synchronous call. */
  block(forMs: number, computes: boolean): Promise<void> {
    return this.#common.call("block", forMs, computes);
  }

  /** Suspends all threads of the process. */
  async freeze(forMs: number): Promise<void> {
    this.signal("SIGSTOP");
    await sleep(forMs);
    this.signal("SIGCONT");
  }

  override kill(): Promise<Exit> {
    this.isKilled = true;
    return super.kill();
  }
}
