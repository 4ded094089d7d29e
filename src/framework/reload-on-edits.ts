import type { Timer } from "../base/ports/clock.ts";
import { nodeClock } from "../store/storage/node/node-clock.ts";
import { HttpServers } from "./http-servers.ts";
import { nextOrigin } from "./phase.ts";
import { processWide } from "./process-wide.ts";
import { watchSources } from "./watch-sources.ts";

interface Reloaded {
  readonly route: string;
  /** How often the module has been evaluated. In Next.js, a route evaluates its own copy. */
  readonly loads: number;
}

/** The framework must see an edit before the request. The second request covers a slow file watcher. */
const delaysMs = [300, 3_000];
const compileTimeoutMs = 60_000;

/** Makes the development server compile and load `route` after every edit. */
export function reloadOnEdits(name: string, route: string): void {
  if (process.env.NODE_ENV !== "development") return;
  const all = processWide("reloaded", followEdits);
  all.set(name, { route, loads: (all.get(name)?.loads ?? 0) + 1 });
}

function followEdits(): Map<string, Reloaded> {
  const all = new Map<string, Reloaded>();
  const request = async (name: string, route: string): Promise<void> => {
    const origin = nextOrigin() ?? HttpServers.ofProcess().firstOrigin;
    if (origin === undefined) return;
    const timeout = new AbortController();
    const timer = nodeClock.setTimer(compileTimeoutMs, () => timeout.abort());
    const options = { method: "HEAD", redirect: "manual", signal: timeout.signal } as const;
    const response = await fetch(origin + route, options).finally(() => timer.cancel());
    // Next.js reports an error in the edited code itself.
    if (origin !== nextOrigin() || response.status === 500 || all.get(name)!.loads > 1) return;
    warn(
      `HEAD ${route} (status ${response.status}) did not load runInBackground(${JSON.stringify(name)}). ` +
        "Set reloadRoute to a route handler that imports that module, and let the request through your proxy or middleware",
    );
  };
  const reload = (): void => {
    for (const [name, { route }] of all)
      request(name, route).catch((error: unknown) => warn(`HEAD ${route} failed: ${error}`));
  };
  let timers: Timer[] = [];
  const onEdit = (): void => {
    for (const timer of timers) timer.cancel();
    timers = delaysMs.map((delayMs) => nodeClock.setTimer(delayMs, reload));
  };
  watchSources(process.cwd(), { onEdit, onProblem: warn });
  return all;
}

function warn(why: string): void {
  process.emitWarning(`edited jobs and schedules may keep running their old code: ${why}`, {
    code: "D_ENGINE_RELOAD",
  });
}
