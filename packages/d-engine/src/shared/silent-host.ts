import { type Logger, sleep } from "@d-engine/core";
import { type LockHolder, lockHolder } from "@d-engine/server";
import type { GuestDirectory } from "@d-engine/server/internal";
import type { HostInfo, HostSource } from "./host-source.js";

export interface SilentHostSetup {
  readonly host: HostSource;
  readonly dataDir: string;
  readonly directory: GuestDirectory;
  readonly logger: Logger;
  /** Aborts when this process leaves the directory. */
  readonly signal: AbortSignal;
}

/** Twice the time between two signs of life of a host. */
const silentMs = 4_000;
const askMs = 1_000;

/**
 * Finds out whether a host has been stopped, or is blocked by its own code, while others wait for it. It
 * keeps its place (rule S5), so that somebody has to know. Costs nothing until a call waits for long.
 */
export class SilentHost {
  readonly #setup: SilentHostSetup;
  #isLooking = false;

  constructor(setup: SilentHostSetup) {
    this.#setup = setup;
  }

  /** A call has waited for long. */
  doubt(): void {
    const { current } = this.#setup.host;
    if (current === undefined || current.isSelf || this.#isLooking) return;
    this.#isLooking = true;
    this.#look(current)
      // The directory cannot be read, say: whoever waits is told by his call.
      .catch(() => undefined)
      .finally(() => {
        this.#isLooking = false;
      });
  }

  async #look(info: HostInfo): Promise<void> {
    const { host, logger, dataDir } = this.#setup;
    const { lockDirectory, system } = this.#setup.directory;
    let holder = await lockHolder(lockDirectory, system);
    if (holder !== undefined && holder.silentMs < silentMs) {
      await sleep(this.#setup.directory.system.clock, silentMs - holder.silentMs, { ref: false });
      holder = await lockHolder(lockDirectory, system);
    }
    if (host.current !== info || holder?.pid !== info.pid || holder.silentMs < silentMs) return;
    logger.warn(notAnswering(holder, dataDir));
    const silent = { ...info, isSilent: true };
    host.become(silent);
    await this.#untilAnswered(() => host.current === silent);
    if (host.current !== silent) return;
    logger.info(`process ${info.pid} answers again`);
    host.become(info);
  }

  async #untilAnswered(isThere: () => boolean): Promise<void> {
    const { directory, signal } = this.#setup;
    const client = directory.link.client(askMs);
    try {
      while (isThere() && !signal.aborted) {
        const asked = client.refresh({ timeoutMs: askMs, signal });
        if (await asked.then(() => true).catch(() => false)) return;
      }
    } finally {
      await client.close();
    }
  }
}

/** What a person has to know, and can do. */
export function notAnswering(holder: LockHolder, dataDir: string): string {
  const who = `process ${holder.pid} (${holder.program})`;
  return `${who} has ${dataDir} open and does not answer: resume it (kill -CONT) or end it`;
}
