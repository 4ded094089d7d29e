import { backupLogger } from "../../member/server/backups/start-backups.ts";
import { guardedHooks } from "../../member/server/observability/guarded-hooks.ts";
import { hashSettings, lostSettings } from "../host-settings.ts";
import type { HostElection } from "./host-election.ts";
import type { HostStatus } from "./host-status.ts";
import type { SharedConfig } from "./shared-engine.ts";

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
      const { hasBackups } = current;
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
