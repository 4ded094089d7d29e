import { fileURLToPath } from "node:url";
import { AskedProcess, profilingFlags } from "../asked-process.ts";
import type { JobRequest } from "./job-calls.ts";
import type { JobCalls } from "./job-process.ts";

const program = fileURLToPath(new URL("./job-process.ts", import.meta.url));

/** A child process that runs the functions of `job-process.ts`, one at a time. */
export class JobChild extends AskedProcess<JobRequest, unknown> {
  /** If `profileDir` is given, the process writes a CPU profile there when it ends. */
  constructor(name: string, profileDir: string | undefined) {
    const flags = ["--max-old-space-size=8192", "--expose-gc"];
    super(name, program, [...flags, ...profilingFlags(name, profileDir)]);
  }

  call<Name extends keyof JobCalls>(name: Name, ...args: Parameters<JobCalls[Name]>) {
    return this.ask({ name, args }) as ReturnType<JobCalls[Name]>;
  }
}
