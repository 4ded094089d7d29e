import { fileURLToPath } from "node:url";
import { AskedProcess } from "../asked-process.ts";

export type IdleRequest =
  | {
      readonly kind: "start";
      /** The node's options. Omit them to run only a timer. */
      readonly setup?: {
        readonly dataDir: string;
        readonly nodeId: number;
        readonly initialCluster?: string;
      };
    }
  | { readonly kind: "close" };

export interface IdleAnswer {
  readonly isLeader: boolean;
}

export type IdleProcess = AskedProcess<IdleRequest, IdleAnswer>;

export function idleProcess(name: string): IdleProcess {
  const program = fileURLToPath(new URL("./idle-process.ts", import.meta.url));
  return new AskedProcess(name, program);
}
