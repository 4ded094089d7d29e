import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";

/** The packages of a release, as far as fixtures are written with them. */
export interface Released {
  readonly engine: typeof import("d-engine");
  readonly codec: typeof import("@d-engine/codec");
  readonly coordination: typeof import("@d-engine/coordination");
}

/** Loads what was built in a checkout of the release. */
export async function loadReleased(checkout: string): Promise<Released> {
  const load = (name: string) =>
    import(pathToFileURL(join(resolve(checkout), "packages", name, "lib", "index.js")).href);
  return {
    engine: await load("d-engine"),
    codec: await load("codec"),
    coordination: await load("coordination"),
  };
}
