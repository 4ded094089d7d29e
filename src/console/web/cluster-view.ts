import type { ClusterEvent, MemberEntry, Sample } from "../api-types.ts";
import { call } from "./api.ts";
import { Charts } from "./charts.ts";
import { confirmed } from "./confirm.ts";
import { button, element, tile, update } from "./element.ts";
import { bytes, count, counted, duration, roughly } from "./format.ts";
import { drawLinks } from "./links.ts";
import { summarizeMember } from "./member-summary.ts";
import { NODE_CHARTS } from "./node-charts.ts";
import type { Page, View } from "./page.ts";

/** Shows the members with their roles and lag, and the serving node's metrics. */
export function clusterView(page: Page): View {
  const tiles = element("dl", { class: "tiles" });
  const cards = element("div", { class: "cards" });
  const topology = element("div", { class: "topology" }, cards);
  const chartArea = element("div", { class: "charts" });
  const root = element(
    "div",
    { class: "cluster" },
    tiles,
    element("section", { "aria-label": "Members" }, topology),
    element("h2", {}, `Node ${page.session.nodeId}, the last ten minutes`),
    chartArea,
  );
  const charts = new Charts(chartArea, NODE_CHARTS);
  const redraw = new ResizeObserver(() => drawLinks(topology));
  redraw.observe(topology);
  const refresh = (): void => {
    const { cluster, samples } = page.live;
    if (cluster === undefined) return;
    update(tiles, ...tilesOf(cluster, samples.at(-1)));
    charts.show(samples);
    update(cards, ...cardsOf(cluster, page));
    drawLinks(topology);
  };
  queueMicrotask(refresh); // once the view is in the document, where the charts can be drawn
  return {
    root,
    refresh,
    close: () => {
      redraw.disconnect();
      charts.close();
    },
  };
}

function tilesOf(cluster: ClusterEvent, sample: Sample | undefined): HTMLElement[] {
  const self = cluster.members.find((member) => member.self);
  const latency = sample?.commitP99 ?? null;
  const tiles: readonly (readonly [string, string, string])[] = [
    [
      "Leader",
      cluster.leaderId === null ? "none" : `node ${cluster.leaderId}`,
      `term ${count(cluster.term)}`,
    ],
    ["Writes", sample === undefined ? "–" : roughly(sample.applied), "applied per second"],
    ["Commit, p99", latency === null ? "–" : duration(latency), latencyNote(cluster)],
    ["Keys", self?.keys == null ? "–" : roughly(self.keys), revisionNote(self)],
    ["Log", self?.logBytes == null ? "–" : bytes(self.logBytes), "on this node's disk"],
  ];
  return tiles.map(([name, value, note]) => tile(name, value, note));
}

function latencyNote({ nodeId, leaderId }: ClusterEvent): string {
  return nodeId === leaderId ? "in the last second" : "only the leader measures this";
}

function revisionNote(self: MemberEntry | undefined): string {
  return self?.revision == null ? "" : `revision ${count(self.revision)}`;
}

/** Renders the leader first and the other members below it, sorted by ID. */
function cardsOf(cluster: ClusterEvent, page: Page): HTMLElement[] {
  const leader = cluster.members.find(({ id }) => id === cluster.leaderId);
  const others = cluster.members.filter((member) => member !== leader);
  const row = element(
    "div",
    { class: "others" },
    ...others.map((one) => cardOf(one, cluster, page)),
  );
  const top = leader === undefined ? noLeader() : cardOf(leader, cluster, page);
  return [element("div", { class: "leader-row" }, top), row];
}

function noLeader(): HTMLElement {
  const text = "The voters will elect one as soon as a majority of them can reach each other.";
  return element("article", { class: "member none" }, element("h3", {}, "No leader"), text);
}

function cardOf(member: MemberEntry, cluster: ClusterEvent, page: Page): HTMLElement {
  const { id, address, zone, self } = member;
  const { tone, role, lag } = summarizeMember(member, cluster.leaderId);
  const facts: readonly (readonly [string, string])[] = [
    ["Applied", member.appliedIndex === null ? "–" : count(member.appliedIndex)],
    ["Keys", member.keys === null ? "–" : count(member.keys)],
    ["Log", member.logBytes === null ? "–" : bytes(member.logBytes)],
  ];
  return element(
    "article",
    { class: `member ${tone}`, "data-tone": tone, "data-key": String(id) },
    element(
      "h3",
      {},
      `Node ${id}`,
      element("span", { class: "role" }, role),
      self && element("span", { class: "self" }, "this node"),
    ),
    element("p", { class: "address" }, zone === null ? address : `${address} · ${zone}`),
    element("p", { class: "lag", title: member.problem ?? undefined }, lag),
    element(
      "dl",
      {},
      ...facts.flatMap(([name, value]) => [element("dt", {}, name), element("dd", {}, value)]),
    ),
    page.session.level === "full" &&
      page.session.closed === null &&
      cluster.leaderId !== null &&
      actionsOf(member, cluster, page),
  );
}

function actionsOf(member: MemberEntry, cluster: ClusterEvent, page: Page): HTMLElement {
  const { id, address, status, problem } = member;
  const leads = id === cluster.leaderId;
  const lead = async (): Promise<void> => {
    const text = "Writes will pause briefly while it takes over.";
    if (!(await confirmed({ title: `Make node ${id} the leader?`, text, action: "Make leader" })))
      return;
    await call("transfer-leadership", { id });
    page.say(`Node ${id} is now the leader.`);
  };
  const remove = async (): Promise<void> => {
    const voters = cluster.members.filter((one) => one.status === "active").length;
    const rest = status === "active" ? voters - 1 : voters;
    const text =
      "The node will stop and can only rejoin with an empty data directory. " +
      `${counted(rest, "voter")} will be left, and a majority must stay available.`;
    const question = { title: `Remove node ${id}?`, text, subject: address, action: "Remove" };
    if (!(await confirmed(question))) return;
    await call("remove-member", { id, version: cluster.version });
    page.say(`Node ${id} was removed.`);
  };
  return element(
    "div",
    { class: "actions" },
    !leads &&
      status === "active" &&
      problem === null &&
      button("Make leader", () => page.attempt(lead)),
    button("Remove…", () => page.attempt(remove)),
  );
}
