import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import type { ApplicationPackages } from "./application.ts";
import type { JobPackages } from "./job-content.ts";

/** The release's entry points that are needed to write fixtures. */
export interface Released extends ApplicationPackages, JobPackages {
  readonly engine: typeof import("d-engine");
}

/** Loads the published package from a built checkout, with the BullMQ that it was tested with. */
export function loadReleased(checkout: string): Released {
  const require = createRequire(join(resolve(checkout), "package.json"));
  return {
    engine: require("d-engine"),
    coordination: require("d-engine/coordination"),
    jobs: require("d-engine/jobs"),
    ioredis: require("d-engine/adapters/ioredis"),
    queue: require("d-engine/jobs").queue,
    bullmqBackend: require("d-engine/adapters/bullmq").bullmqBackend,
    bullmq: require("bullmq"),
  };
}
