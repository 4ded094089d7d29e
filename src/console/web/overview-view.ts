import type { ProcessesAnswer } from "../api-types.ts";
import type { Health, OverviewAnswer, Problem } from "../health/health-types.ts";
import type { FailuresAnswer, QueueAnswer } from "../queue-types.ts";
import { call } from "./api.ts";
import { type Child, element, note, tile, update } from "./element.ts";
import { nameLabel } from "./escapes.ts";
import { bytes, count, counted, duration, relative } from "./format.ts";
import { mayHaveFailures } from "./job-kinds.ts";
import { causeList, longJobLines, queueDetails, runsLong } from "./overview-details.ts";
import type { Page, View } from "./page.ts";
import { pollingView } from "./polling.ts";
import { queueHref } from "./queue-links.ts";
import { queueTable } from "./queue-table.ts";

const everyMs = 2_000;
const problemsShown = 50;
const locksShown = 10;

/** The first page, which answers whether anything is wrong. */
export function overviewView(page: Page): View {
  const { directory, level, closed, asksForUsers, user } = page.session;
  const needsLogin = asksForUsers && user === null && level !== "status" && closed === null;
  const causes = queueDetails<FailuresAnswer>(page, "queue-failures", {}, () => view.reload());
  const active = queueDetails<QueueAnswer>(page, "queue", { state: "active" }, () => view.reload());
  const draw = async (root: HTMLElement): Promise<void> => {
    const [health, processes] = await Promise.all([
      call<OverviewAnswer>("health"),
      directory === undefined ? undefined : call<ProcessesAnswer>("processes"),
    ]);
    const { contended, unchecked, queues, now } = health;
    const problems = onePerQueue(withSilentHost(health, processes));
    const failing = problems.map(({ area, name }) =>
      queues.find((queue) => queue.kind === area && queue.name === name && mayHaveFailures(queue)),
    );
    const slow = queues.filter((queue) => runsLong(queue, now));
    causes.want(failing.flatMap((queue) => queue ?? []));
    active.want(slow.filter(({ counts }) => counts.active > 1));
    const items = problems.slice(0, problemsShown).map((problem, at) => {
      const queue = failing[at];
      return problemItem(problem, page, queue ? causeList(queue, causes.of(queue)) : []);
    });
    const hidden = needsLogin
      ? note(
          element("a", { href: "#queues" }, "Log in"),
          " to check the queues, schedules and locks too.",
        )
      : (level === "status" || closed !== null) &&
        note("This console shows no keys, so queues, schedules and locks are not checked.");
    update(
      root,
      verdict(problems, unchecked.length === 0 && !hidden),
      problems.length > 0 && element("ul", { class: "problems" }, ...items),
      problems.length > problemsShown && note("d-engine status lists the rest."),
      slow.length > 0 &&
        longJobSection(slow.flatMap((queue) => longJobLines(queue, now, active.of(queue)))),
      hidden,
      ...unchecked.map((text) => note(text)),
      element(
        "dl",
        { class: "tiles", "data-key": "tiles" },
        hostTile(health, processes),
        ...nodeTiles(health),
      ),
      queues.length > 0 &&
        element(
          "section",
          { class: "jobs", "data-key": "queues" },
          element("h2", {}, "Queues"),
          queueTable(queues),
        ),
      contended.length > 0 && lockSection(contended),
    );
  };
  const view = pollingView(page, draw, everyMs);
  view.root.className = "stack";
  const close = (): void => {
    for (const part of [view, causes, active]) part.close();
  };
  return { root: view.root, close };
}

/** Joins the problems of each queue. Errors come first, so the severity is that of the worst. */
function onePerQueue(problems: readonly Problem[]): Problem[] {
  const joined = new Map<string | Problem, Problem>();
  for (const problem of problems) {
    const { area, name, message } = problem;
    const key = area === "jobs" || area === "bullmq" ? `${area}/${name}` : problem;
    const first = joined.get(key);
    joined.set(key, first ? { ...first, message: `${first.message} ${message}` } : problem);
  }
  return [...joined.values()];
}

function longJobSection(lines: readonly Child[]): HTMLElement {
  const title = "Running for over a minute";
  return element(
    "section",
    { class: "banner info", "aria-label": title, "data-key": "long" },
    element("strong", {}, title),
    element("span", { class: "note" }, " – this may be long work, or it may hang"),
    ...lines,
  );
}

/** The directory's files show why a host does not respond, which a failed call does not. */
function withSilentHost(
  { problems, node }: Health,
  processes: ProcessesAnswer | undefined,
): readonly Problem[] {
  const host = processes?.host;
  if (node !== undefined || !host?.silent) return problems;
  const message = `Process ${host.process?.pid} is suspended or blocked, so the calls of all other processes wait.`;
  return problems.map((problem) => (problem.area === "node" ? { ...problem, message } : problem));
}

function lockSection(contended: Health["contended"]): HTMLElement {
  const lines = contended
    .slice(0, locksShown)
    .map(({ name, message }) =>
      element(
        "p",
        {},
        element("a", { href: "#locks", class: "name" }, nameLabel(name)),
        ": ",
        message,
      ),
    );
  const title = element("h2", {}, "Locks with waiters");
  return element("section", { class: "card", "data-key": "locks" }, title, ...lines);
}

function verdict(problems: readonly Problem[], isComplete: boolean): HTMLElement {
  if (problems.length > 0)
    return element("h1", {}, `${counted(problems.length, "thing needs", "things need")} attention`);
  const text = isComplete ? "Nothing is wrong." : "Nothing is wrong in what could be checked.";
  return element("h1", { class: "banner good" }, text);
}

function problemItem(
  { severity, area, name = "", message }: Problem,
  { session }: Page,
  details: readonly Child[],
): HTMLElement {
  const nodeTab =
    session.directory === undefined ? (session.mounted ? "#overview" : "#cluster") : "#processes";
  const [title, href] = {
    node: [session.directory === undefined ? "Cluster" : "Host", nodeTab],
    store: ["Storage", "#storage"],
    backup: ["Backup", undefined],
    jobs: ["Queue", queueHref({ kind: "jobs", name })],
    bullmq: ["BullMQ queue", queueHref({ kind: "bullmq", name })],
    schedule: ["Schedule", "#schedules"],
    lock: ["Lock", "#locks"],
  }[area];
  const subject = [`${title} `, name !== "" && element("bdi", { class: "name" }, nameLabel(name))];
  return element(
    "li",
    { class: `banner ${severity === "error" ? "bad" : "warn"}` },
    element("strong", {}, href === undefined ? title : element("a", { href }, ...subject)),
    element("p", {}, message),
    ...details,
  );
}

function hostTile({ node }: Health, processes: ProcessesAnswer | undefined): HTMLElement {
  const host = processes?.host;
  if (processes === undefined) {
    const leader = node?.leaderId === undefined ? "none" : `node ${node.leaderId}`;
    return tile("Leader", node === undefined ? "–" : leader, node && `term ${count(node.term)}`);
  }
  if (!host) return tile("Host", "none", "a process is taking over");
  const name = element(
    "a",
    { href: "#processes", class: "name" },
    nameLabel(host.process?.name ?? "unknown"),
  );
  let remark = `pid ${host.process?.pid}, became host ${relative(host.since)}`;
  if (host.silent) remark = `pid ${host.process?.pid} is suspended or blocked`;
  else if (host.self && processes.guests.length === 0)
    remark = "no other process has the directory open";
  return tile("Host", name, remark);
}

function nodeTiles({ node, directoryBytes }: OverviewAnswer): Child[] {
  if (node === undefined) return [];
  const { space, backups, keys } = node;
  const link = (text: string) => element("a", { href: "#storage" }, text);
  const share = space && (100 * space.usedBytes) / space.quotaBytes;
  const free = space?.diskFreeBytes;
  return [
    space &&
      tile(
        space.limitedBy === "memory" ? "Store, in memory" : "Store",
        link(`${share! < 1 ? "under 1" : Math.round(share!)} % full`),
        `${bytes(space.usedBytes)} of ${bytes(space.quotaBytes)}, ${counted(keys, "key")}`,
      ),
    directoryBytes !== undefined &&
      tile(
        "Directory",
        link(bytes(directoryBytes)),
        free !== undefined && `${bytes(free)} free on its disk`,
      ),
    backupTile(backups),
  ];
}

function backupTile(backups: NonNullable<Health["node"]>["backups"]): HTMLElement {
  if (backups === undefined) return tile("Backups", "off", "set backupTo to turn them on");
  const { lagMs, currentAtMs } = backups;
  if (lagMs !== undefined)
    return tile("Backup lag", duration(lagMs), "older writes are in the backup");
  return tile(
    "Backups",
    currentAtMs === undefined ? "none yet" : relative(currentAtMs),
    "when they were last up to date",
  );
}
