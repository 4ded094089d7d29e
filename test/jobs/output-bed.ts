import type { OutputEvent, OutputOptions, Queue } from "../../src/jobs/index.ts";

export async function eventsOf(jobs: Queue, id: string, options?: OutputOptions) {
  const events: OutputEvent[] = [];
  for await (const event of jobs.output(id, options)) events.push(event);
  return events;
}

/** Describes each event as `STEP:VALUE`, `STEP:(restart)` or `STEP:(REASON)`. */
export function linesOf(events: readonly OutputEvent[]): string[] {
  return events.map((event) => {
    const text =
      event.kind === "value" ? event.value : `(${"reason" in event ? event.reason : event.kind})`;
    return `${event.step ?? ""}:${text}`;
  });
}

/** The lines that a reader shows once it has applied the restarts. */
export function shownOf(events: readonly OutputEvent[]): string[] {
  let shown: OutputEvent[] = [];
  for (const event of events) {
    if (event.kind !== "restart") shown.push(event);
    else shown = shown.filter(({ step, cursor }) => step !== event.step || cursor < event.from);
  }
  return linesOf(shown);
}
