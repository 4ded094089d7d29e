import { drawChart, type Panel } from "../../soak/chart.js";
import { PROCESS_QUANTITIES, type Quantity } from "../../soak/measures.js";
import { points } from "../../soak/soak-graph.js";
import type { Incident } from "./application-plan.js";
import { type Sample, STORE_QUANTITIES, samplesOf } from "./judge-usage.js";
import type { ShopEntry } from "./shop-events.js";

const colors: Record<Incident, string> = {
  upgrade: "#009e73",
  deploy: "#56b4e9",
  "kill host": "#d55e00",
  "kill guest": "#cc79a7",
  "restart guest": "#999999",
  "lose machine": "#000000",
};

/** Draws the quantities that are judged as SVG, with one line for each process. */
export function applicationGraph(entries: readonly ShopEntry[]): string {
  const { minutes = 1, atMs: beganMs = 0 } = entries.find((entry) => entry.kind === "began") ?? {};
  const lives = samplesOf(entries, beganMs).map((life) =>
    life.filter(({ atS }) => atS <= minutes * 60),
  );
  const role = (name: "host" | "guest", color: string, { of }: Quantity<Sample>) => ({
    name,
    color,
    lines: lives
      .map((life) =>
        points(
          life.filter(({ keys }) => (keys === undefined) === (name === "guest")),
          of,
        ),
      )
      .filter((line) => line.length > 0),
  });
  const panelOf = (quantity: Quantity<Sample>): Panel => ({
    title: [quantity.what, quantity.unit].filter(Boolean).join(", "),
    scale: "linear",
    series: [role("host", "#e69f00", quantity), role("guest", "#0072b2", quantity)].filter(
      ({ lines }) => lines.length > 0,
    ),
  });
  const hoursOf = (atMs: number) => (atMs - beganMs) / 3_600_000;
  return drawChart({
    title: `A shop in three processes for ${minutes} minutes`,
    hours: minutes / 60,
    panels: [...PROCESS_QUANTITIES, ...STORE_QUANTITIES].map(panelOf),
    marks: entries
      .filter((entry) => entry.kind === "incident")
      .map(({ name, fromMs, atMs }) => ({
        name,
        color: colors[name],
        fromH: hoursOf(fromMs),
        untilH: hoursOf(atMs),
      })),
  });
}
