import { join } from "node:path";
import { readFrozen } from "../frozen-files.ts";
import { VERSIONS } from "../releases.mjs";
import { type Correction, correct } from "./corrections.ts";

/** The files that `freeze-programs.ts` recorded for one release. */
export interface Release {
  readonly name: string;
  /** File contents by repository path, as of the release. */
  readonly files: ReadonlyMap<string, string>;
}

/** Reads the records of all releases, oldest first, with corrections applied. */
export function readReleases(corrections: readonly Correction[]): Release[] {
  return VERSIONS.map((name) => {
    const frozen = readFrozen(join(import.meta.dirname, "released"), name);
    const files = [...frozen].map(([stored, bytes]) => {
      const path = stored.replace(/\.txt$/, "");
      return [path, correct(`${name}/${path}`, bytes.toString(), corrections)] as const;
    });
    return { name, files: new Map(files) };
  });
}
