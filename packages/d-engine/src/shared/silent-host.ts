import { type Logger, sleep } from "@d-engine/core";
import { thisPlatform } from "@d-engine/platform";
import { type LockHolder, lockHolder } from "@d-engine/server";
import type { GuestDirectory } from "@d-engine/server/internal";
import { nameOf } from "./host-errors.js";
import type { HostInfo, HostSource } from "./host-source.js";

export interface SilentHostSetup {
  readonly host: HostSource;
  readonly dataDir: string;
  readonly directory: GuestDirectory;
  readonly logger: Logger;
  /** Aborts when this process leaves the directory. */
  readonly signal: AbortSignal;
}

/** Twice the host's heartbeat interval. */
const silentMs = 4_000;
/** By the wall clock, a timer can fire a little early, which would look like a new heartbeat. */
const marginMs = 50;
const askMs = 1_000;

/**
 * Detects and reports a host process that is suspended or blocked while other processes wait for
 * it. The host keeps the lock in that state (rule: live-host-keeps-lock), so an operator must step
 * in. No checks run until a call is slow.
 */
export class SilentHost {
  readonly #setup: SilentHostSetup;
  #isChecking = false;

  constructor(setup: SilentHostSetup) {
    this.#setup = setup;
  }

  /** Starts a check of the host because a call has been waiting for a long time. */
  doubt(): void {
    const { current } = this.#setup.host;
    if (current === undefined || current.isSelf || this.#isChecking) return;
    this.#isChecking = true;
    this.#check(current)
      // Ignore errors such as an unreadable directory; the waiting call reports its own failure.
      .catch(() => undefined)
      .finally(() => {
        this.#isChecking = false;
      });
  }

  async #check(info: HostInfo): Promise<void> {
    const { host, logger, dataDir } = this.#setup;
    const { lockDirectory, system } = this.#setup.directory;
    let holder = await lockHolder(lockDirectory, system);
    if (holder !== undefined && holder.silentMs < silentMs) {
      await sleep(system.clock, silentMs - holder.silentMs + marginMs, { ref: false });
      holder = await lockHolder(lockDirectory, system);
    }
    if (host.current !== info || holder?.pid !== info.pid || holder.silentMs < silentMs) return;
    logger.warn(unresponsiveHostMessage(holder, dataDir));
    const silent = { ...info, isSilent: true };
    host.become(silent);
    await this.#untilAnswered(() => host.current === silent);
    if (host.current !== silent) return;
    logger.info(`process ${info.pid} is responding again`);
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

/** Builds the message that reports an unresponsive host and says how to fix it. */
export function unresponsiveHostMessage(holder: LockHolder, dataDir: string): string {
  return `${nameOf(holder)} has ${dataDir} open but is not responding: ${thisPlatform().stalledAdvice}`;
}
