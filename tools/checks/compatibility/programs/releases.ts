import { listPaths, readText } from "../../tidy/checkout.js";
import { VERSIONS } from "../releases.mjs";
import { type Correction, correct } from "./corrections.js";

/** The files that `freeze-programs.ts` recorded for one release. */
export interface Release {
  readonly name: string;
  /** File contents by repository path, as of the release. */
  readonly files: ReadonlyMap<string, string>;
}

const folder = "tools/checks/compatibility/programs/released";

/** Reads the records of all releases, oldest first, with corrections applied. */
export function readReleases(corrections: readonly Correction[]): Release[] {
  const releases = new Map<string, Map<string, string>>();
  for (const path of listPaths(folder)) {
    const file = path.slice(folder.length + 1).replace(/\.txt$/, "");
    const [name = "", ...rest] = file.split("/");
    const files = releases.get(name) ?? new Map<string, string>();
    releases.set(name, files.set(rest.join("/"), correct(file, readText(path), corrections)));
  }
  return VERSIONS.map((name) => ({ name, files: releases.get(name) ?? new Map() }));
}
