import { EngineError } from "../base/errors.ts";
import { checkOf, isFunction, isOptions, isText } from "../client/api/arguments/checks.ts";
import { declareCall } from "../client/api/arguments/declare-call.ts";
import { CopyGroup } from "../coordination/internal/copy-group.ts";
import { isBuilding, isHelper } from "./phase.ts";
import { processWide } from "./process-wide.ts";
import { reloadOnEdits } from "./reload-on-edits.ts";
import { Shutdown } from "./shutdown.ts";

/** Options for `runInBackground`. */
export interface BackgroundOptions {
  /**
   * The path of a route that imports this module, such as `/admin`. A development server compiles
   * an edit only when a request needs it. So d-engine sends a `HEAD` request to this path whenever
   * you save a source file. The option has an effect only if `NODE_ENV` is `development`.
   * @defaultValue an edit takes effect with your next request to a route that imports this module
   */
  readonly reloadRoute?: string;
}

interface Background {
  readonly started: Promise<void>;
  readonly stop: (why: string) => void;
}

const checkArguments = declareCall("runInBackground", {
  name: isText,
  start: isFunction,
  options: isOptions<BackgroundOptions>({
    reloadRoute: checkOf('a path such as "/admin"', (path) => /^\/(?![/\\])/.test(String(path))),
  }),
});

/**
 * Calls `start`, which starts your workers, schedules and `runAsLeader` tasks, and keeps one copy of
 * them running in this process. Resolves when `start` has finished. A build does not call `start`.
 *
 * Frameworks load a module more than once. If `NODE_ENV` is `production`, a second call with the same
 * `name` does nothing. Otherwise, it first stops all that the previous call has started, so that an
 * edit takes effect. Jobs that are running may finish, then and on SIGTERM or SIGINT.
 *
 * @example
 * await runInBackground("mails", () => {
 *   mails.work((job) => send(job.data));
 * });
 * @param name Tells this call from the other calls in your application.
 * @param start Gets a signal that aborts when its work is stopped. Use it to end your own timers.
 * @throws EngineError `INVALID_REQUEST` if an argument is invalid. If `start` throws, the call stops
 *   all that `start` has started, and rejects with that error.
 */
export async function runInBackground(
  name: string,
  start: (signal: AbortSignal) => unknown,
  options: BackgroundOptions = {},
): Promise<void> {
  checkArguments({ name, start, options });
  if (isBuilding() || isHelper() || Shutdown.ofProcess().isStoppingWork) return;
  const all = processWide("background", () => new Map<string, Background>());
  const previous = all.get(name);
  if (previous && process.env.NODE_ENV === "production") return await previous.started;
  previous?.stop("was replaced by a newer copy in this process");
  if (options?.reloadRoute) reloadOnEdits(name, options.reloadRoute);
  const background = begin(name, start);
  all.set(name, background);
  try {
    await background.started;
  } catch (error) {
    background.stop("has failed to start");
    if (all.get(name) === background) all.delete(name);
    throw error;
  }
}

function begin(name: string, start: (signal: AbortSignal) => unknown): Background {
  const shutdown = Shutdown.ofProcess();
  const group = new CopyGroup();
  let stopped: Promise<void> | undefined;
  const stop = (why: string): Promise<void> => {
    const reason = new EngineError("CLOSED", `the background work ${JSON.stringify(name)} ${why}`);
    stopped ??= group.stop(reason, shutdown.timeoutMs).then(forget);
    return stopped;
  };
  const forget = shutdown.addWork(() => stop("ends with the process"));
  return { started: group.collect(() => start(group.signal)), stop };
}
