import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Journal } from "../journal.ts";
import type { FeatureEvent } from "./feature-events.ts";
import type { QueueName } from "./script.ts";
import type { Site } from "./script-run.ts";

export interface SiteSetup {
  readonly build: string;
  readonly folder: string;
  /** The id of the worker's process. */
  readonly worker: number;
}

/** The environment variable that takes an `IsolatedSetup` to the threads and processes of a worker. */
export const SETUP_VARIABLE = "JOB_FAULTS_SETUP";

export interface IsolatedSetup extends SiteSetup {
  readonly queue: QueueName;
}

/** The file whose existence ends the planned failures in all processes. */
export function repairedPath(folder: string): string {
  return join(folder, "repaired");
}

export function processSite({ build, folder, worker }: SiteSetup): Site {
  const journal = new Journal<FeatureEvent>(folder);
  return {
    jobs: createRequire(join(build, "package.json"))("d-engine/jobs"),
    worker,
    write: (event) => journal.write(event),
    sleep,
    isRepaired: () => existsSync(repairedPath(folder)),
  };
}
