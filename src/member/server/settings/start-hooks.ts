import type { Logger } from "../../../base/ports/logger.ts";
import type { RecoveryProgress } from "../../../raft/ports/storage-engine.ts";
import type { DirectoryClaim } from "../../../store/storage/node/owned-directory.ts";
import type { TlsUse } from "../security/node-security.ts";

/** Optional logger, progress callback and abort signal for starting a node. */
export interface StartHooks {
  /**
   * Receives the node's log lines, and the failures of this process's jobs and schedules. Pass
   * `console`, or a logger of pino or winston.
   * @defaultValue no logging
   */
  readonly logger?: Logger | undefined;
  /**
   * Called several times a second while a long log is read and replayed. A member also reports a
   * large snapshot from its leader, which may arrive after the start.
   */
  readonly onProgress?: ((progress: RecoveryProgress) => void) | undefined;
  /** Aborts startup, which rejects with the signal's reason. Ignored once the node is up. */
  readonly signal?: AbortSignal | undefined;
}

/** Where a node's listen address comes from. */
export type Listening = "configured" | "default" | "none";

/** Startup options supplied by the program that runs the node. */
export interface StartSurroundings extends StartHooks {
  /**
   * The `host:port` at which peers and clients reach this node.
   * @defaultValue none; the node is not listening, or its address is unknown
   */
  readonly reachedAt?: string | undefined;
  /** @defaultValue "configured" @internal */
  readonly listening?: Listening | undefined;
  /** @internal */
  readonly claim?: DirectoryClaim | undefined;
  /** Whether the node's backups wait until its store has been compared with them. @internal */
  readonly holdsBackups?: boolean | undefined;
  /** Text about this node that every member records, such as its name and URLs. @internal */
  readonly profile?: string | undefined;
  /** Set if the certificate in the settings is only used to call other members. @internal */
  readonly tlsUse?: TlsUse | undefined;
  /** A quota for a store on disk. If `storeBytesMax` is set too, the smaller applies. @internal */
  readonly quotaBytes?: number | undefined;
}
