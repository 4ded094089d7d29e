import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import type { JobPackages } from "./job-content.ts";

/** The release's packages that are needed to write fixtures. */
export interface Released {
  readonly engine: typeof import("d-engine");
  readonly codec: typeof import("../../../../src/wire/codec/index.ts");
  readonly coordination: typeof import("../../../../src/coordination/index.ts");
}

/** Loads the packages from a built checkout of the release. */
export async function loadReleased(checkout: string): Promise<Released> {
  const load = (name: string) =>
    import(pathToFileURL(join(resolve(checkout), "packages", name, "lib", "index.js")).href);
  return {
    engine: await load("d-engine"),
    codec: await load("codec"),
    coordination: await load("coordination"),
  };
}

/** Loads the job libraries of a release since 0.3.0, with the BullMQ that it was tested with. */
export async function loadJobPackages(checkout: string): Promise<JobPackages> {
  // Elsewhere "d-engine" is the root package, whose queues send no exchanges to a workspace's client.
  const require = createRequire(join(resolve(checkout), "packages", "d-engine", "package.json"));
  const load = (name: string) => import(pathToFileURL(require.resolve(name)).href);
  return {
    queue: (await load("d-engine/jobs")).queue,
    bullmqBackend: (await load("d-engine/adapters/bullmq")).bullmqBackend,
    bullmq: require("bullmq"),
  };
}
