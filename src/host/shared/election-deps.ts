import type { Clock } from "../../base/ports/clock.ts";
import type { Logger } from "../../base/ports/logger.ts";
import {
  type GuestDirectory,
  openGuestDirectory,
} from "../../member/server/local/guest-directory.ts";
import { guardedLogger } from "../../member/server/observability/guarded-hooks.ts";
import { nodeClock } from "../../store/storage/node/node-clock.ts";
import { type ClaimingConfig, EmbeddedEngine } from "../embedded-engine.ts";
import { isThreadFailure } from "../thread/engine-thread.ts";
import { ThreadedEngine } from "../thread/threaded-engine.ts";
import { engineSettingsOf, listens } from "./engine-settings.ts";
import type { SharedConfig } from "./shared-engine.ts";

/** The dependencies of `HostElection`, which tests replace. */
export interface ElectionDeps {
  readonly clock: Clock;
  startEngine(
    config: SharedConfig & ClaimingConfig,
    signal: AbortSignal,
  ): Promise<EmbeddedEngine | ThreadedEngine>;
  /** Resolves to `undefined` if the directory does not exist. */
  openDirectory(path: string): Promise<GuestDirectory | undefined>;
}

export const nodeElectionDeps: ElectionDeps = {
  clock: nodeClock,
  startEngine: async (given, signal) => {
    const { inThread, localReads = true, logger } = given;
    const config = { ...engineSettingsOf(given), signal };
    if (!(inThread ?? listens(given))) return await EmbeddedEngine.start(config);
    try {
      return await ThreadedEngine.start({ ...config, localReads });
    } catch (error) {
      if (inThread || !isThreadFailure(error)) throw error;
      const engine = await EmbeddedEngine.start(config);
      warnOfSharedThread(error, logger);
      return engine;
    }
  },
  openDirectory: openGuestDirectory,
};

function warnOfSharedThread({ message: why }: Error, logger: Logger | undefined): void {
  const message =
    "the engine runs on the application's thread, so code that blocks for a second can disturb " +
    `its cluster; pass inThread: false to accept that (${why})`;
  if (logger !== undefined) guardedLogger(logger).warn(message);
  else process.emitWarning(message, { code: "D_ENGINE_NO_THREAD" });
}
