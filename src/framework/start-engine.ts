import { resolve } from "node:path";
import { loggedError } from "../base/logged-error.ts";
import { checkSettingNames } from "../host/embedded-engine.ts";
import type { Engine } from "../host/engine.ts";
import { engineSettingsOf } from "../host/shared/engine-settings.ts";
import { type SharedConfig, SharedEngine } from "../host/shared/shared-engine.ts";
import { startConfigOf } from "../host/start-config.ts";
import { startBuildEngine } from "./build-engine.ts";
import { isBuilding, isHelper } from "./phase.ts";
import { processWide } from "./process-wide.ts";
import { SHUTDOWN_TIMEOUT_MS, Shutdown } from "./shutdown.ts";

/**
 * Starts a `SharedEngine` that lives as long as your framework's server. Every call with the same
 * directory returns the same engine, with the settings of the first call. Do not close it after
 * a request.
 *
 * - On SIGTERM or SIGINT, open requests finish, then running jobs. Only then do your own listeners get
 *   the signal. After them the engine closes, and the process exits. Each wait takes at most
 *   `closeTimeoutMs`, which here is 20 seconds by default.
 * - A build gets an empty engine in memory, and never opens the directory.
 * - If the engine fails, the process prints the error and exits with code 1, except in development.
 *
 * @example
 * export const engine = await startEngine(process.env.DATA_DIR ?? "./data");
 * @param dataDir A path or a `file:` URL. A relative path starts at the working directory, or at
 *   your project if the server works inside `.next/standalone`.
 * @param settings The settings of `SharedEngine.start`.
 * @throws EngineError as `SharedEngine.start` does
 */
export async function startEngine(
  dataDir: string | URL,
  settings?: Omit<SharedConfig, "dataDir">,
): Promise<Engine> {
  // A build often lacks the variables that the arguments come from.
  if (isBuilding()) return await processWide("build-engine", startBuildEngine);
  const config = startConfigOf<SharedConfig>(inProject(dataDir), settings);
  checkSettingNames(engineSettingsOf(config));
  const engines = processWide("engines", () => new Map<string, Promise<SharedEngine>>());
  const path = resolve(config.dataDir);
  for (let known = engines.get(path); known !== undefined; known = engines.get(path)) {
    const engine = await known;
    if (engine.state === "running" || Shutdown.ofProcess().hasBegun) return engine;
    if (engines.get(path) === known) engines.delete(path);
  }
  const starting = start(config);
  engines.set(path, starting);
  try {
    return await starting;
  } catch (error) {
    engines.delete(path);
    throw error;
  }
}

function inProject(dataDir: string | URL): string | URL {
  const isPath = typeof dataDir === "string" && dataDir !== "" && !dataDir.startsWith("file://");
  const project = process.cwd().replace(/\.next[\\/]standalone(?:[\\/].*)?$/, "");
  return isPath && project !== process.cwd() ? resolve(project, dataDir) : dataDir;
}

async function start(config: SharedConfig): Promise<SharedEngine> {
  if (isHelper()) return await SharedEngine.start(config);
  const closeTimeoutMs = config.closeTimeoutMs ?? SHUTDOWN_TIMEOUT_MS;
  const shutdown = Shutdown.ofProcess();
  const engine = await SharedEngine.start({ ...config, closeTimeoutMs });
  const forget = shutdown.addEngine(engine, closeTimeoutMs);
  void engine.closed.then((error) => {
    forget();
    if (error === undefined) return;
    process.emitWarning(loggedError(error));
    // A developer who deletes the directory gets a new engine with the next reload.
    if (process.env.NODE_ENV !== "development") shutdown.fail();
  });
  return engine;
}
