import type { Entry, LogIndex, NodeId } from "@d-engine/core";
import { decodeSystemCommand, isSystemCommand } from "../driver/membership/system-command.js";

/**
 * What the log says of a cluster that is being founded, committed or not: whether a client has written
 * anything, and which directories its members have. After a restart nothing of this may be applied yet,
 * and nobody may be elected before it is told.
 */
export class LoggedMembers {
  readonly #instances = new Map<NodeId, { readonly instanceId: string; readonly at: LogIndex }>();
  #hasData = false;

  /** Whether there is a command of a client. */
  get hasData(): boolean {
    return this.#hasData;
  }

  /** As an entry behind `applied` says: what is applied knows of removals, too. */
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
