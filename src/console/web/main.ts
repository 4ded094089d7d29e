import type { SessionAnswer } from "../api-types.ts";
import { ApiError, call, isLoggedOut, LOGGED_OUT, NoAnswer, takeUrlToken, token } from "./api.ts";
import { clusterView } from "./cluster-view.ts";
import { button, byId, element, update } from "./element.ts";
import { nameLabel } from "./escapes.ts";
import { duration } from "./format.ts";
import { keysView } from "./keys-view.ts";
import { leasesView } from "./leases-view.ts";
import { Live } from "./live.ts";
import { locksView } from "./locks-view.ts";
import { closedState, type LoginView, loginView } from "./login.ts";
import { overviewView } from "./overview-view.ts";
import type { Page, View } from "./page.ts";
import { processesView } from "./processes-view.ts";
import { queuesView } from "./queues-view.ts";
import { currentRoute, type Route } from "./route.ts";
import { schedulesView } from "./schedules-view.ts";
import { storageView } from "./storage-view.ts";

const VIEWS = {
  overview: { title: "Overview", open: overviewView, hasKeys: false },
  cluster: { title: "Cluster", open: clusterView, hasKeys: false },
  processes: { title: "Processes", open: processesView, hasKeys: true },
  keys: { title: "Keys", open: keysView, hasKeys: true },
  locks: { title: "Locks", open: locksView, hasKeys: true },
  schedules: { title: "Schedules", open: schedulesView, hasKeys: true },
  queues: { title: "Queues", open: queuesView, hasKeys: true },
  leases: { title: "Leases", open: leasesView, hasKeys: true },
  storage: { title: "Storage", open: storageView, hasKeys: true },
} as const;

type ViewName = keyof typeof VIEWS;

const noticeMs = 6_000;

class Console implements Page {
  session: SessionAnswer;
  readonly live: Live;
  route = currentRoute();
  #view: View | undefined;
  /** Set while the view is the login form. */
  #login: LoginView | undefined;
  #said: { readonly text: string; readonly kind: string } | undefined;
  #timer = 0;

  constructor(session: SessionAnswer) {
    this.session = session;
    this.live = new Live(() => this.#onStatus());
    addEventListener("hashchange", () => this.#onNavigation());
  }

  say(text: string, kind: "good" | "bad" = "good"): void {
    this.#said = { text, kind };
    clearTimeout(this.#timer);
    this.#timer = window.setTimeout(() => {
      this.#said = undefined;
      this.#showNotice();
    }, noticeMs);
    this.#showNotice();
  }

  attempt(work: () => Promise<void>): void {
    work().catch((error: unknown) => {
      if (!(error instanceof ApiError || error instanceof NoAnswer)) throw error;
      if (isLoggedOut) return this.#showNotice();
      if (error instanceof ApiError && error.code === "UNAUTHENTICATED") {
        void this.#requireLogin("Your login has expired. Log in again.");
        return;
      }
      const isOpen = error instanceof ApiError && error.outcome === "unknown";
      const unknown = isOpen ? " It may still take effect, so check before you retry." : "";
      this.say(`${error.message}.${unknown}`, "bad");
    });
  }

  /** Opens the view named in the URL fragment. */
  show(reason = ""): void {
    const names = viewsOf(this.session);
    this.route = currentRoute();
    const name = names.find((one) => one === tabOf(this.route)) ?? names[0];
    const needsLogin = this.#needsLogin(name);
    // Several requests may learn at once that a login is needed. The form must keep what was typed.
    if (!needsLogin || this.#login === undefined) {
      this.#view?.close?.();
      this.#login = needsLogin ? loginView(async () => await this.#renew()) : undefined;
      this.#view = this.#login ?? this.#open(name);
      byId("view").replaceChildren(this.#view.root);
    }
    if (reason !== "") this.#login?.explain(reason);
    document.title = `${VIEWS[name].title} · d-engine ${subjectOf(this.session)}`;
    byId("tabs").replaceChildren(
      ...names.map((id) =>
        element(
          "a",
          { href: `#${id}`, "aria-current": id === name ? "page" : undefined },
          VIEWS[id].title,
        ),
      ),
    );
    this.#showWho();
  }

  #onNavigation(): void {
    const before = tabOf(this.route);
    this.route = currentRoute();
    if (before === tabOf(this.route) && this.#view?.navigate?.()) return;
    this.show();
    // The link that had the focus is gone. The Tab key continues in the new view.
    if (document.activeElement === document.body) byId("view").focus({ preventScroll: true });
    scrollTo(0, 0);
  }

  #needsLogin(name: ViewName): boolean {
    const { level, closed, asksForUsers, user } = this.session;
    const showsKeys = VIEWS[name].hasKeys && level !== "status" && closed === null;
    return showsKeys && asksForUsers && user === null;
  }

  #open(name: ViewName): View {
    const { open, hasKeys } = VIEWS[name];
    const { level, closed } = this.session;
    const isClosed = hasKeys && (level === "status" || closed !== null);
    return isClosed ? { root: closedState(closed) } : open(this);
  }

  async #renew(reason = ""): Promise<void> {
    this.session = await readSession();
    this.show(reason);
  }

  async #requireLogin(reason: string): Promise<void> {
    token.forget();
    await this.#renew(reason);
  }

  #onStatus(): void {
    const asks = this.live.cluster?.asksForUsers;
    // Authentication was enabled or disabled, which changes what may be shown.
    if (asks !== undefined && asks !== this.session.asksForUsers) this.attempt(() => this.#renew());
    this.#showNotice();
    this.#view?.refresh?.();
  }

  #showNotice(): void {
    const { lostSinceMs, cluster } = this.live;
    const notices: HTMLElement[] = [];
    if (isLoggedOut) {
      const logIn = button("Log in again", () => location.reload());
      notices.push(element("p", { class: "bad" }, `${LOGGED_OUT}. `, logIn));
    } else if (lostSinceMs !== undefined) {
      const since = duration(Date.now() - lostSinceMs);
      const { directory, nodeId, mounted } = this.session;
      const problem =
        mounted || directory === undefined
          ? `${mounted ? "The application" : `Node ${nodeId}`} has not responded for ${since}`
          : "d-engine console has stopped";
      const text = `${problem}. This page shows stale data.`;
      notices.push(element("p", { class: "bad" }, text));
    } else if (cluster !== undefined && cluster.leaderId === null) {
      const text =
        "There is no leader, so nothing can be written. A majority of the voters must be up to elect one.";
      notices.push(element("p", { class: "bad" }, text));
    } else if (cluster !== undefined && cluster.reasons.length > 0) {
      const state = cluster.ready ? "has a problem" : "is not ready";
      const text = `Node ${cluster.nodeId} ${state}: ${cluster.reasons.join("; ")}.`;
      notices.push(element("p", { class: "bad" }, text));
    }
    if (this.#said) notices.push(element("p", { class: this.#said.kind }, this.#said.text));
    update(byId("notice"), ...notices);
    document.body.classList.toggle("stale", isLoggedOut || lostSinceMs !== undefined);
  }

  #showWho(): void {
    const { user } = this.session;
    const node = element("span", { class: "node" }, subjectOf(this.session));
    if (user === null) return byId("who").replaceChildren(node);
    const logOut = button("Log out", () =>
      this.attempt(() => this.#requireLogin("You have logged out.")),
    );
    byId("who").replaceChildren(node, element("span", { class: "user" }, nameLabel(user)), logOut);
  }
}

/** The pages of BullMQ's queues belong to the Queues tab. */
function tabOf({ path: [first] }: Route): string | undefined {
  return first === "bullmq" ? "queues" : first;
}

/** The tabs, of which the first is the default. Only a node measures the cluster. */
function viewsOf({ directory, mounted }: SessionAnswer): readonly [ViewName, ...ViewName[]] {
  const shared = ["queues", "schedules", "locks", "keys", "storage", "leases"] as const;
  if (directory !== undefined) return ["overview", ...shared, "processes"];
  return mounted ? ["overview", ...shared] : ["overview", "cluster", ...shared, "processes"];
}

function subjectOf({ directory, nodeId, mounted }: SessionAnswer): string {
  if (mounted && directory === undefined) return nodeId === 0 ? "remote cluster" : "in memory";
  return directory === undefined ? `node ${nodeId}` : nameLabel(directory);
}

/** Loads the session, discarding the stored token if it is no longer valid. */
async function readSession(): Promise<SessionAnswer> {
  try {
    return await call<SessionAnswer>("session");
  } catch (error) {
    if (!(error instanceof ApiError) || error.code !== "UNAUTHENTICATED") throw error;
    token.forget();
    return await call<SessionAnswer>("session");
  }
}

async function start(): Promise<void> {
  try {
    new Console(await readSession()).show();
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    const again = button("Try again", () => location.reload(), "primary");
    const root = element("section", { class: "empty" }, element("h2", {}, message), again);
    byId("view").replaceChildren(root);
  }
}

takeUrlToken();
// Opening the URL of a restarted console changes only the fragment, which loads nothing.
addEventListener("hashchange", () => takeUrlToken() && location.reload());
await start();
