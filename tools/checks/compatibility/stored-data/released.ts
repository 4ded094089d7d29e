import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";

/** The release's packages that are needed to write fixtures. */
export interface Released {
  readonly engine: typeof import("d-engine");
  readonly codec: typeof import("@d-engine/codec");
  readonly coordination: typeof import("@d-engine/coordination");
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
