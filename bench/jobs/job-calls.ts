import { fileURLToPath } from "node:url";
import { AskedProcess } from "../asked-process.js";
import type { JobCalls } from "./job-process.js";

export const PAYLOAD_BYTES = 256;

export const SUBJECTS = ["queue()", "BullMQ backend", "BullMQ on Valkey"] as const;
export type Subject = (typeof SUBJECTS)[number];

export type Store =
  | { readonly kind: "directory"; readonly dataDir: string; readonly mayHost: boolean }
  | { readonly kind: "cluster"; readonly addresses: string[] }
  | { readonly kind: "valkey"; readonly port: number };

export interface JobRequest {
  readonly name: keyof JobCalls;
  readonly args: readonly unknown[];
}

/** Reads a monotonic clock that all processes of the machine share. */
export function machineMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

const program = fileURLToPath(new URL("./job-process.js", import.meta.url));

/** A child process that runs the functions of `job-process.ts`, one at a time. */
export class JobProcess extends AskedProcess<JobRequest, unknown> {
  /** If `profileDir` is given, the process writes a CPU profile there when it ends. */
  constructor(name: string, profileDir: string | undefined) {
    const file = `${name.replaceAll(/\W+/g, "-")}.cpuprofile`;
    const profiling = ["--cpu-prof", `--cpu-prof-dir=${profileDir}`, `--cpu-prof-name=${file}`];
    const flags = ["--max-old-space-size=8192", "--expose-gc"];
    super(name, program, profileDir === undefined ? flags : [...flags, ...profiling]);
  }

  call<Name extends keyof JobCalls>(name: Name, ...args: Parameters<JobCalls[Name]>) {
    return this.ask({ name, args }) as ReturnType<JobCalls[Name]>;
  }
}
