import { type GuestLink, type LocalSystem, localSystem, openGuestLink } from "@d-engine/server";
import { EmbeddedEngine } from "../embedded-engine.js";
import { ThreadedEngine } from "../thread/threaded-engine.js";
import { hostSettings } from "./host-settings.js";
import type { SharedConfig } from "./shared-engine.js";

/** What a process does with a directory that it shares. A model of processes has others. */
export interface PlacePorts {
  readonly system: LocalSystem;
  startEngine(config: SharedConfig, signal: AbortSignal): Promise<EmbeddedEngine | ThreadedEngine>;
  openLink(lockDirectory: string): Promise<GuestLink>;
}

export const placePorts: PlacePorts = {
  system: localSystem,
  startEngine: (given, signal) => {
    const { mayHost: _, inThread, exactlyOnce: _once, onProgress, ...config } = hostSettings(given);
    return inThread
      ? ThreadedEngine.start({ ...config, signal })
      : EmbeddedEngine.start({ ...config, onProgress, signal });
  },
  openLink: openGuestLink,
};
