import type { Clock } from "../../base/ports/clock.ts";
import type { Logger } from "../../base/ports/logger.ts";
import { sleep } from "../../base/timing/sleep.ts";
import { BLOCKED_MS_MAX } from "../../client/api/kv/standby.ts";
import { thisPlatform } from "../../platform/this-platform.ts";
import { type NamedProcess, nameOf } from "./host-errors.ts";
import type { HostProbe } from "./host-probe.ts";
import type { HostInfo, HostSource } from "./host-source.ts";

export interface SilentHostSetup {
  readonly host: HostSource;
  /** Names the current host in messages. */
  readonly named: () => NamedProcess | undefined;
  readonly dataDir: string;
  readonly clock: Clock;
  readonly probe: HostProbe;
  readonly isSuspended: (pid: number) => Promise<boolean>;
  /** The default timeout of calls. */
  readonly timeoutMs: number;
  readonly logger: Pick<Logger, "info" | "warn">;
}

const pollMs = 250;
/** A host is reported after this many polls without a response. A block of this process is one poll. */
const silentPolls = 8;

/**
 * Measures the time in which the host is alive but blocked, which default timeouts do not count (rule:
 * blocked-host). Also reports such a host, and one that is suspended, because neither gives up the lock
 * (rule: live-host-keeps-lock). No checks run until a call is slow.
 */
export class SilentHost {
  /** The total duration of all pauses so far. */
  pausedMs = 0;
  /** The latest time at which the host was found blocked. */
  pausedUntilMs = Number.NEGATIVE_INFINITY;
  readonly #setup: SilentHostSetup;
  #isObserving = false;
  #observeUntilMs = 0;

  constructor(setup: SilentHostSetup) {
    this.#setup = setup;
  }

  /** Observes the host until a call that is slow now would have timed out. */
  doubt(): void {
    const { host, clock, timeoutMs } = this.#setup;
    this.#observeUntilMs = clock.nowMs() + timeoutMs;
    if (!this.#isObserving && host.current?.isSelf === false) void this.#observe();
  }

  async #observe(): Promise<void> {
    const { host, clock, probe, isSuspended, timeoutMs } = this.#setup;
    this.#isObserving = true;
    let polls = 0;
    let lastMs = clock.nowMs();
    while (host.current?.isSelf === false) {
      const { current } = host;
      const silentMs = probe.poll();
      const nowMs = clock.nowMs();
      polls = silentMs > 0 ? polls + 1 : 0;
      this.#report(current, polls >= silentPolls);
      if (silentMs > 0) {
        this.#observeUntilMs = nowMs + timeoutMs;
        if (silentMs < BLOCKED_MS_MAX && !(await isSuspended(current.pid))) {
          this.pausedMs += nowMs - lastMs;
          this.pausedUntilMs = nowMs;
        }
      } else if (nowMs >= this.#observeUntilMs) break;
      lastMs = nowMs;
      await sleep(clock, Math.min(pollMs, timeoutMs / 4), { ref: false });
    }
    this.#isObserving = false;
  }

  #report({ isSilent: wasSilent = false, ...info }: HostInfo, isSilent: boolean): void {
    const { host, named, logger, dataDir } = this.#setup;
    if (isSilent === wasSilent) return;
    if (isSilent) logger.warn(unresponsiveHostMessage(named(), dataDir));
    else logger.info(`process ${info.pid} is responding again`);
    host.become(isSilent ? { ...info, isSilent } : info);
  }
}

/** Builds the message that reports an unresponsive host and says how to fix it. */
export function unresponsiveHostMessage(holder: NamedProcess | undefined, dataDir: string): string {
  return `${nameOf(holder)} has ${dataDir} open but is not responding: ${thisPlatform().stalledAdvice}`;
}
