import type { NodeMirror } from "./node-mirror.ts";
import type { Checker } from "./witness.ts";

/** State machine safety: all nodes apply the same entries, without gaps (§5.4.3). */
export function stateMachineSafety(): Checker {
  const entries: number[] = [];
  const applied = new Map<NodeMirror, number>();
  return {
    rule: "I5",
    recovered(mirror) {
      applied.delete(mirror);
      return undefined;
    },
    restored(mirror, index) {
      const last = applied.get(mirror) ?? 0;
      applied.set(mirror, index);
      return index > last
        ? undefined
        : `replaces its state at index ${last} with a snapshot at ${index}`;
    },
    applied(mirror, { index, hash }) {
      const last = applied.get(mirror) ?? 0;
      applied.set(mirror, index);
      if (index !== last + 1) return `applies entry ${index} after ${last}`;
      const other = entries[index];
      if (other === undefined) entries[index] = hash;
      else if (other !== hash) return `applies a different entry at ${index} than another node did`;
      return undefined;
    },
  };
}
