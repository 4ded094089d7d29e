import type { NodeMirror } from "./node-mirror.ts";
import type { Checker } from "./witness.ts";

/** Leader append-only: a leader never overwrites or deletes its own entries (§5.3). */
export function leaderAppendOnly(): Checker {
  const roles = new Map<NodeMirror, string>();
  return {
    rule: "I2",
    stepped(mirror, status) {
      roles.set(mirror, `${status.role} ${status.term}`);
      return undefined;
    },
    recovered(mirror) {
      roles.delete(mirror);
      return undefined;
    },
    writing(mirror, write) {
      const first = write.entries[0];
      if (first === undefined || first.index > mirror.written.lastIndex) return undefined;
      const role = roles.get(mirror);
      // A leader that learns of a later term in this step has already stepped down.
      const term = write.hardState?.term ?? mirror.written.hardState?.term;
      if (role !== `leader ${term}`) return undefined;
      return `overwrites entry ${first.index} of ${mirror.written.lastIndex} as ${role}`;
    },
  };
}
