import { subscribe } from "node:diagnostics_channel";
import { parentPort, workerData } from "node:worker_threads";
import { invariant } from "../../base/invariant.ts";
import { sentError } from "../../member/server/control/sendable.ts";
import { DIAGNOSTICS_CHANNELS } from "../../member/server/observability/diagnostics.ts";
import { ENGINE_DEFAULTS } from "../../member/server/settings/options.ts";
import { VERSION } from "../../member/server/version.ts";
import { type ClaimingConfig, EmbeddedEngine } from "../embedded-engine.ts";
import { parentProvider } from "./credential-bridge.ts";
import { LineSender } from "./line-sender.ts";
import type { WorkerMessage, WorkerStart } from "./worker-messages.ts";

/*
 * The entry point of a `ThreadedEngine`'s worker, which runs an ordinary engine and serves the
 * parent thread's clients. An uncaught error ends only this thread, not the process.
 */

invariant(parentPort !== null, "this module must run as a worker thread");
const parent = parentPort;
const { config, asksForCredentials, handsOver, localReads, port, unreadLines, version } =
  workerData as WorkerStart;
invariant(version === VERSION, `the package has changed from version ${version} to ${VERSION}`);
const post = (message: WorkerMessage): void => parent.postMessage(message);

// The application's listeners are in the parent thread, which also prints the warning.
process
  .removeAllListeners("warning")
  .on("warning", ({ message, name, code, detail }: Error & { code?: string; detail?: string }) => {
    post({
      kind: "warning",
      message: detail ? `${message}\n${detail}` : message,
      type: name,
      code,
    });
  });

for (const name of DIAGNOSTICS_CHANNELS) {
  subscribe(name, (message) => {
    const { error, ...fields } = message as { readonly error?: Error };
    post({ kind: "event", name, fields, error: error && sentError(error) });
  });
}

/** Resolves once the engine stops, with the error that stopped it, if any. Never rejects. */
async function runEngine(): Promise<Error | undefined> {
  try {
    const logger = unreadLines === undefined ? undefined : new LineSender(parent, unreadLines);
    const own: ClaimingConfig = {
      ...config,
      ...(asksForCredentials && { backupCredentials: parentProvider(parent) }),
      ...(handsOver && { onHandOver: () => post({ kind: "handOver" }) }),
      logger,
      onProgress: (progress) => post({ kind: "progress", progress }),
    };
    const engine = await EmbeddedEngine.start(own);
    const progressMs = config.watchProgressMs ?? ENGINE_DEFAULTS.watchProgressMs;
    const welcome = engine.serveThread(port, { localReads, progressMs });
    const { identity, address, adminAddress, lockSocket } = engine;
    post({ kind: "started", started: { identity, address, adminAddress, lockSocket, welcome } });
    const failure = await engine.closed;
    await engine.close();
    return failure;
  } catch (error) {
    return error instanceof Error ? error : new Error(String(error));
  }
}

// Avoid top-level await, because this file is also built as CommonJS.
void runEngine().then((failure) => {
  post({ kind: "ended", error: failure && sentError(failure) });
  // Let pending responses go out first. In a worker, `process.exit` ends only the thread.
  setImmediate(() => process.exit());
});
