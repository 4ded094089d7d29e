import type { Host } from "../network/host.js";
import type { NodeLine } from "./soak-lines.js";

/** Groups a node's samples by process incarnation. */
export function livesOf(lines: readonly NodeLine[], node: Host): readonly (readonly NodeLine[])[] {
  const own = lines.filter((line) => line.node === node);
  const lives = [...new Set(own.map(({ life }) => life))];
  return lives.map((life) => own.filter((line) => line.life === life));
}
