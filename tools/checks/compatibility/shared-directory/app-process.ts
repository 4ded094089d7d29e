import { join } from "node:path";
import { CalledProcess } from "../../../harness/index.ts";
import type { commands } from "./app-main.mjs";

/** A write that was acknowledged to the application. */
export interface Write {
  readonly key: string;
  readonly revision: number;
}

interface Report {
  readonly acknowledged?: Write;
  readonly hostingSinceNs?: string;
}

/** A process that runs the commands of `app-main.mjs` with the d-engine of one checkout. */
export class AppProcess extends CalledProcess<typeof commands> {
  readonly checkout: string;
  readonly acknowledged: Write[] = [];
  /** When its `SharedEngine` became the host, on the system-wide monotonic clock. */
  hostingSinceNs: bigint | undefined;
  /** When the process was killed or asked to close. */
  leftAtNs: bigint | undefined;

  constructor(checkout: string) {
    super({ script: join(import.meta.dirname, "app-main.mjs"), args: [checkout] });
    this.checkout = checkout;
    this.child.on("message", ({ acknowledged, hostingSinceNs }: Report) => {
      if (acknowledged !== undefined) this.acknowledged.push(acknowledged);
      if (hostingSinceNs !== undefined) this.hostingSinceNs ??= BigInt(hostingSinceNs);
    });
  }

  /** Closes the engine. The process stays alive, so nothing is released by its exit. */
  async close(): Promise<void> {
    await this.call("stopWriting");
    this.leftAtNs = process.hrtime.bigint();
    await this.call("close");
  }

  override kill() {
    this.leftAtNs ??= process.hrtime.bigint();
    return super.kill();
  }

  protected override messageOf(name: string, error: { readonly message?: string }): string {
    return `${super.messageOf(name, error)}${this.hasEnded ? `\n${this.exitMessage}` : ""}`;
  }
}
