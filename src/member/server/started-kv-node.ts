import type { Logger } from "../../base/ports/logger.ts";
import type { LogCounters } from "../../store/storage/log/log-counters.ts";
import type { OwnedDirectory } from "../../store/storage/node/owned-directory.ts";
import type { BackupScheduler } from "../backup/upload/backup-scheduler.ts";
import type { LeaseFeed } from "../node/driver/reads/lease-feed.ts";
import type { KvNode } from "../node/kv-node/kv-node.ts";
import type { Member } from "../node/members/start-member.ts";
import type { Attempts } from "./auth/attempts.ts";
import type { DiskSpace } from "./disk-space.ts";
import type { PeerTransport } from "./peers/peer-transport.ts";
import type { NodeSecurity } from "./security/node-security.ts";
import type { NodePorts } from "./wire/node-ports.ts";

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
