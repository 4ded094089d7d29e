import type { Clock } from "@d-engine/core";
import { nodeClock } from "@d-engine/server";
import { type GuestDirectory, openGuestDirectory } from "@d-engine/server/internal";
import { type ClaimingConfig, EmbeddedEngine } from "../embedded-engine.js";
import { ThreadedEngine } from "../thread/threaded-engine.js";
import { engineSettingsOf } from "./engine-settings.js";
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
  startEngine: (given, signal) => {
    const { inThread, localReads = true } = given;
    const { onProgress, ...config } = engineSettingsOf(given);
    return inThread
      ? ThreadedEngine.start({ ...config, localReads, signal })
      : EmbeddedEngine.start({ ...config, onProgress, signal });
  },
  openDirectory: openGuestDirectory,
};
