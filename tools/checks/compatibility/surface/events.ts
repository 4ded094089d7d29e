import type { SurfaceList } from "./frozen-list.ts";
import { shapeOf } from "./json-shape.ts";
import type { Product } from "./product.ts";

/** Lists the events that stopped nodes emitted on stdout and in logs, plus diagnostics channels. */
export function readEvents(
  product: Product,
  nodes: readonly { readonly out: string; readonly log: string }[],
): SurfaceList {
  const channels = product.DIAGNOSTICS_CHANNELS.map((name) => [`channel ${name}`, "is told"]);
  return {
    ...Object.fromEntries(channels),
    ...eventsOf("d-engine start --json", nodes.map(({ out }) => out).join("")),
    ...eventsOf("log line", nodes.map(({ log }) => log).join("")),
  };
}

/** For each event, lists the fields common to all its lines. */
function eventsOf(where: string, lines: string): Record<string, readonly string[]> {
  const found: Record<string, readonly string[]> = {};
  for (const line of lines.split("\n").filter((one) => one.startsWith("{"))) {
    const value = JSON.parse(line) as { readonly event?: string };
    if (value.event === undefined) continue;
    const name = `${where}, event ${value.event}`;
    const shape = shapeOf(value);
    found[name] = found[name]?.filter((fact) => shape.includes(fact)) ?? shape;
  }
  return found;
}
