import type { BackupScheduler } from "@d-engine/backup/internal";
import type { Logger } from "@d-engine/core";
import type { KvNode, LeaseFeed, Member } from "@d-engine/node";
import type { LogCounters, OwnedDirectory } from "@d-engine/storage/internal";
import type { Attempts } from "./auth/attempts.js";
import type { DiskSpace } from "./disk-space.js";
import type { PeerTransport } from "./peers/peer-transport.js";
import type { NodeSecurity } from "./security/node-security.js";
import type { NodePorts } from "./wire/node-ports.js";

/** A running key-value node and its components. */
export interface StartedKvNode {
  readonly node: KvNode;
  readonly lease: LeaseFeed;
  /** Rate-limits and counts this node's password checks. */
  readonly attempts: Attempts;
  readonly peers: PeerTransport;
  readonly security: NodeSecurity;
  readonly instances: Member<unknown, PeerTransport>["instances"];
  readonly founding: Member<unknown, PeerTransport>["founding"];
  readonly search: Member<unknown, PeerTransport>["search"];
  /** @internal */
  readonly profileOf: Member<unknown, PeerTransport>["profileOf"];
  /** Limits and counters shared by the node's listeners. */
  readonly ports: NodePorts;
  readonly logger: Logger;
  readonly diskSpace: DiskSpace;
  readonly logCounters: Readonly<LogCounters>;
  /** @internal */
  readonly directory?: OwnedDirectory;
  /** Set if scheduled backups are on. @internal */
  readonly backups?: BackupScheduler;
}
