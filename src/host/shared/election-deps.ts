import type { Clock, Logger } from "@d-engine/core";
import { guardedLogger, nodeClock } from "@d-engine/server";
import { type GuestDirectory, openGuestDirectory } from "@d-engine/server/internal";
import { type ClaimingConfig, EmbeddedEngine } from "../embedded-engine.js";
import { isThreadFailure } from "../thread/engine-thread.js";
import { ThreadedEngine } from "../thread/threaded-engine.js";
import { engineSettingsOf, listens } from "./engine-settings.js";
import type { SharedConfig } from "./shared-engine.js";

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
