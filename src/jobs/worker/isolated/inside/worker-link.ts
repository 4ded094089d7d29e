import { Worker, workerData } from "node:worker_threads";
import { LIFELINE_FD, type ThreadData, type ToRunner, type ToWorker } from "../protocol.ts";

/** A runner's channel to its worker. It keeps the runner alive. */
export interface WorkerLink {
  /** Sends at once, also from a busy loop. Throws if the message cannot be cloned. */
  send(message: ToWorker): void;
  listen(receive: (message: ToRunner) => void): void;
  /** Whether messages are piling up, because the worker does not read them. */
  isBacklogged(): boolean;
}

const unreadMax = 100;

export function threadLink(): WorkerLink {
  const { port, unread } = workerData as ThreadData;
  return {
    send(message) {
      port.postMessage(message);
      Atomics.add(unread, 0, 1);
    },
    listen: (receive) => void port.on("message", receive),
    isBacklogged: () => Atomics.load(unread, 0) >= unreadMax,
  };
}

export function processLink(): WorkerLink {
  // systemd and PM2 signal every process of a service. The worker ends this one once it has drained.
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => undefined);
  dieWithParent();
  const send = process.send!.bind(process);
  let [sent, written, backlogEnd] = [0, 0, 0];
  const onWritten = (): void => {
    written += 1;
  };
  return {
    send(message) {
      const hasRoom = send(message, undefined, undefined, onWritten);
      sent += 1;
      if (!hasRoom) backlogEnd = sent;
    },
    listen: (receive) => void process.on("message", receive),
    isBacklogged: () => written < backlogEnd,
  };
}

/** Watches the lifeline on a thread of its own, because the handler may never yield. */
function dieWithParent(): void {
  const source = `
    const lifeline = new (require("node:net").Socket)({ fd: ${LIFELINE_FD}, writable: false });
    lifeline.on("error", () => {}).resume().on("close", () => {
      try { process.kill(-process.pid, "SIGKILL"); } catch { process.kill(process.pid, "SIGKILL"); }
    });`;
  // The program's preloads, from its arguments or from NODE_OPTIONS, must not run in the thread.
  new Worker(source, { eval: true, execArgv: [], env: {}, name: "d-engine lifeline" }).unref();
}
