import type { LogIndex, NodeId } from "../../../base/ids.ts";
import type { Entry } from "../../../raft/entry.ts";
import { decodeSystemCommand, isSystemCommand } from "../driver/membership/system-command.ts";

/**
 * Tracks two facts from the log, committed or not, that bootstrap needs: whether a client has
 * written anything, and each member's data directory. After a restart, none of these entries may
 * have been applied yet, and no leader can be elected until handshakes have reported this
 * information.
 */
export class LoggedMembers {
  readonly #instances = new Map<NodeId, { readonly instanceId: string; readonly at: LogIndex }>();
  #hasData = false;

  /** Whether the log contains a client command. */
  get hasData(): boolean {
    return this.#hasData;
  }

  /** Looks only at entries after `applied`, since the applied state also accounts for removals. */
  instanceOf(id: NodeId, applied: LogIndex): string | undefined {
    const logged = this.#instances.get(id);
    return logged !== undefined && logged.at > applied ? logged.instanceId : undefined;
  }

  add(entries: readonly Entry[]): void {
    for (const { index: at, payload } of entries) {
      if (payload.kind !== "command") continue;
      if (!isSystemCommand(payload.command)) {
        this.#hasData = true;
        continue;
      }
      const command = decodeSystemCommand(payload.command);
      if (command.kind !== "registerInstance") continue;
      this.#instances.set(command.nodeId, { instanceId: command.instanceId, at });
    }
  }
}
