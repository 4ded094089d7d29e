import { parentPort, workerData } from "node:worker_threads";
import { invariant } from "@d-engine/core";
import { ENGINE_DEFAULTS, sentError } from "@d-engine/server";
import { type ClaimingConfig, EmbeddedEngine } from "../embedded-engine.js";
import { LineSender } from "./line-sender.js";
import type { WorkerMessage, WorkerStart } from "./worker-messages.js";

/*
 * The thread of a `ThreadedEngine`: an ordinary engine, and who answers the clients of the other
 * thread. Whatever is thrown here ends this thread, and not the process.
 */

invariant(parentPort !== null, "this module is the start of an engine's thread, and no program");
const parent = parentPort;
const { config, localReads, port, unreadLines } = workerData as WorkerStart;
const tell = (message: WorkerMessage): void => parent.postMessage(message);

/** Resolves when the engine has ended, with the error that ended it, if any. Never rejects. */
async function runEngine(): Promise<Error | undefined> {
  try {
    const logger = unreadLines === undefined ? undefined : new LineSender(parent, unreadLines);
    const own: ClaimingConfig = { ...config, logger, storeCopies: localReads ? 2 : 1 };
    const engine = await EmbeddedEngine.start(own);
    const progressMs = config.watchProgressMs ?? ENGINE_DEFAULTS.watchProgressMs;
    const welcome = engine.serveThread(port, { localReads, progressMs });
    const { identity, address, adminAddress, lockSocket } = engine;
    tell({ kind: "started", started: { identity, address, adminAddress, lockSocket, welcome } });
    const failure = await engine.closed;
    await engine.close();
    return failure;
  } catch (error) {
    return error instanceof Error ? error : new Error(String(error));
  }
}

// No `await` outside of functions: this file is made into a CommonJS module, too.
void runEngine().then((failure) => {
  tell({ kind: "ended", error: failure && sentError(failure) });
  // Behind the answers of this turn. Of this thread alone.
  setImmediate(() => process.exit());
});
