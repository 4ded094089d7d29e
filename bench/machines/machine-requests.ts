/** The producers of each application process, and the slots of its worker. */
export const CALLERS = 16;

export type MachineTarget =
  | {
      readonly kind: "d-engine";
      readonly dataDir: string;
      readonly nodeId: number;
      readonly initialCluster: string;
    }
  /** With `waits`, each write waits until a replica has synced it too. */
  | { readonly kind: "bullmq"; readonly port: number; readonly waits: boolean }
  | { readonly kind: "dbos"; readonly url: string; readonly executor: string };

export type MachineRequest =
  | { readonly kind: "open"; readonly target: MachineTarget }
  | { readonly kind: "add"; readonly jobs: number; readonly steps: number }
  /** Responds with the number of jobs that have run in this process. */
  | { readonly kind: "count" };
