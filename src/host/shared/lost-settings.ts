import { guardedHooks } from "@d-engine/server";
import { backupLogger } from "@d-engine/server/internal";
import { hashSettings, lostSettings } from "../host-settings.js";
import type { HostElection } from "./host-election.js";
import type { HostStatus } from "./host-status.js";
import type { SharedConfig } from "./shared-engine.js";

/**
 * Records in the directory which settings of this process are not in force, so that a health check in
 * any process finds them (rule: host-settings).
 */
export class LostSettings {
  readonly #election: HostElection;
  readonly #status: HostStatus;
  /** The lost settings of each open `SharedEngine` in this process. */
  readonly #byEngine = new Map<object, readonly string[]>();

  constructor(election: HostElection, status: HostStatus) {
    this.#election = election;
    this.#status = status;
  }

  /** Compares `config` with the settings of each host, until the returned function is called. */
  watch(config: SharedConfig): () => void {
    const asked = hashSettings(config);
    const log = backupLogger(guardedHooks({ logger: config.logger }).logger);
    let hadBackups = true;
    const compare = (): void => {
      const { current } = this.#status;
      const { hasBackups = false } = current;
      if (config.backupTo && hadBackups && !hasBackups) {
        log.warn(
          "no backups are taken, because the host was started without backupTo; give every process the same settings",
        );
      }
      hadBackups = hasBackups;
      this.#byEngine.set(asked, lostSettings(asked, current));
      this.#record();
    };
    compare();
    const unsubscribe = this.#status.subscribe(compare);
    return () => {
      unsubscribe();
      this.#byEngine.delete(asked);
      this.#record();
    };
  }

  #record(): void {
    this.#election.recordLostSettings([...new Set([...this.#byEngine.values()].flat())]);
  }
}
