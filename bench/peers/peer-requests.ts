import { fileURLToPath } from "node:url";
import { AskedProcess } from "../asked-process.ts";
import type { LoadFigures } from "../load/load.ts";

/** Each caller has a lock of its own, except in `one lock`. Only d-engine runs a `job`. */
export type PeerOperation = "get" | "put" | "withLock" | "redlock" | "one lock" | "job";

export type PeerTarget =
  /** `checkout` selects another build than this one. */
  | { readonly kind: "d-engine"; readonly folder: string; readonly checkout?: string | undefined }
  | { readonly kind: "sqlite"; readonly folder: string }
  | { readonly kind: "valkey"; readonly port: number };

export interface PeerLoad {
  readonly operation: PeerOperation;
  readonly callers: number;
}

export type PeerRequest =
  | {
      readonly kind: "open";
      readonly target: PeerTarget;
      readonly valueBytes: number;
      readonly keys: number;
    }
  | ({ readonly kind: "load"; readonly durationMs: number } & PeerLoad);

export type PeerProcess = AskedProcess<PeerRequest, LoadFigures | undefined>;

const program = fileURLToPath(new URL("./peer-process.ts", import.meta.url));

/** Starts a process that will call one store. It writes its CPU profile to `profileDir`, if given. */
export function startPeerProcess(name: string, profileDir: string | undefined): PeerProcess {
  const file = `${name.replaceAll(/\W+/g, "-")}.cpuprofile`;
  const profiling = ["--cpu-prof", `--cpu-prof-dir=${profileDir}`, `--cpu-prof-name=${file}`];
  return new AskedProcess(name, program, profileDir === undefined ? [] : profiling);
}
