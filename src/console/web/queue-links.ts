import type { InspectedState, JobError, JobKind, JobReason, QueueRef } from "../queue-types.ts";
import { type Child, element, note } from "./element.ts";
import { nameLabel, oneLine } from "./escapes.ts";
import { counted } from "./format.ts";
import { hrefOf } from "./route.ts";

/** The part of a queue's page that its URL selects. */
export interface Selection {
  readonly state?: InspectedState | undefined;
  readonly after?: string | undefined;
  readonly only?: JobKind["only"];
  /** The key of a cause of failure. */
  readonly failure?: string | undefined;
  /** A job id, a group, or a text to search for. */
  readonly find?: string | undefined;
}

export function queueHref({ kind, name }: QueueRef, selection: Selection = {}): string {
  return hrefOf([kind === "jobs" ? "queues" : kind, name], { ...selection });
}

export function queueLink(queue: QueueRef): HTMLElement {
  return nameLink(queueHref(queue), queue.name);
}

export function jobHref({ kind, name }: QueueRef, id: string): string {
  return hrefOf([kind === "jobs" ? "queues" : kind, name, id]);
}

export function jobLink(queue: QueueRef, id: string): HTMLElement {
  return nameLink(jobHref(queue, id), id);
}

export function groupLink(queue: QueueRef, group: string): HTMLElement {
  return nameLink(queueHref(queue, { find: group }), group);
}

/** The page of a queue's stored schedules, which starts at the id `from`, or after the id `after`. */
export function schedulesHref(
  queueName: string,
  start: Partial<Record<"from" | "after", string>> = {},
): string {
  return hrefOf(["schedules", queueName], start);
}

export function scheduleLink({ name }: QueueRef, id: string): HTMLElement {
  return nameLink(schedulesHref(name, { from: id }), id);
}

export function schedulesLink({ name, schedules }: { name: string; schedules?: number }): Child {
  if (schedules === undefined) return undefined;
  return element("a", { href: schedulesHref(name) }, counted(schedules, "schedule"));
}

function nameLink(href: string, name: string): HTMLElement {
  return element("a", { href, class: "name" }, element("bdi", {}, nameLabel(name)));
}

export function stepName(name: string): HTMLElement {
  return element("bdi", { class: "name step" }, nameLabel(name));
}

/** Shows the start of an error, and its step if it names one. */
export function errorText({ name, message, step }: JobError): HTMLElement {
  return element(
    "div",
    {},
    element("span", { class: "error clipped", title: message }, oneLine(`${name}: ${message}`)),
    step !== undefined && note("in step ", stepName(step)),
  );
}

/** Marks a queue of BullMQ. */
export function kindBadge({ kind }: QueueRef): Child {
  return kind === "bullmq" && element("span", { class: "role" }, "BullMQ");
}

export function stateBadge(state: string): HTMLElement {
  return element("span", { class: `state is-${state.replace(" ", "-")}` }, state);
}

/** Shows a reason, with a link to the job that comes first. */
export function reasonText(queue: QueueRef, { kind, message, behind }: JobReason): HTMLElement {
  const quoted = JSON.stringify(behind ?? "");
  const at = behind === undefined ? -1 : message.indexOf(`behind job ${quoted}`);
  const attributes = { class: `reason is-${kind}` };
  if (at < 0) return element("span", attributes, message);
  const start = at + "behind job ".length;
  const [before, after] = [message.slice(0, start), message.slice(start + quoted.length)];
  return element("span", attributes, before, jobLink(queue, behind!), after);
}

/** Shows a reason across the page. */
export function reasonBanner(queue: QueueRef, title: string, reason: JobReason): HTMLElement {
  const isBad = ["no-worker", "failed", "backoff"].includes(reason.kind);
  const tone = isBad ? "bad" : reason.kind === "ready" ? "" : "warn";
  return element(
    "p",
    { class: `banner ${tone}` },
    element("strong", {}, title),
    " ",
    reasonText(queue, reason),
  );
}
