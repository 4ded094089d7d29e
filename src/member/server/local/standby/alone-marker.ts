import { existsSync, writeFileSync } from "node:fs";
import { filesSync } from "../../../../platform/threads/files-sync.ts";
import { bestEffort } from "../../../../store/storage/node/at-exit.ts";
import type { KvNode } from "../../../node/kv-node/kv-node.ts";

/*
 * A node that listens may get peers, and a leader on another machine reads no renewal files. A guest
 * cannot ask a blocked host whether that has happened. So the host keeps the empty file `lock/alone` until
 * it applies the entry that adds its first learner, which precedes any promotion (rule: standby-renewals).
 * The file outlasts the host, because guests need it during a takeover.
 */
export function aloneMarkerPath(lockDirectory: string): string {
  return `${lockDirectory}/alone`;
}

export function isMarkedAlone(lockDirectory: string): boolean {
  return existsSync(aloneMarkerPath(lockDirectory));
}

/**
 * Keeps the marker at `pathOf()` up to date. A node that does not listen needs none, but leaves that of
 * the last host, because guests may not have heard of the new host yet.
 */
export function markWhileAlone(node: KvNode, listens: boolean, pathOf: () => string): void {
  const { driver } = node;
  const update = (): void => {
    const isAlone = driver.isOnlyMember && driver.recordedMembers.length === 1;
    // Without the marker, guests keep their leases only for their TTL.
    bestEffort(() => {
      if (!isAlone) filesSync.rm(pathOf(), { force: true });
      else if (listens) writeFileSync(pathOf(), "");
    });
  };
  update();
  driver.subscribeMembership(update);
}
