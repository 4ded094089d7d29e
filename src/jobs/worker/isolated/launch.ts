import { fork } from "node:child_process";
import { createRequire } from "node:module";
import { MessageChannel, receiveMessageOnPort, Worker } from "node:worker_threads";
import { EngineError } from "../../../base/errors.ts";
import { processArguments, processEnvironment, threadArguments } from "./node-options.ts";
import type { Message } from "./peer.ts";
import type { ThreadData, ToRunner, ToWorker } from "./protocol.ts";

/** A thread or process that has been started. */
export interface Launched {
  /** Throws if the message cannot be cloned. Does nothing after the exit. */
  send(message: ToRunner): void;
  kill(): void;
}

export interface LaunchListener {
  onMessage(message: Message): void;
  /** Called once, after the last message. `how` continues "the thread" or "the process". */
  onExit(how: string, uncaught?: { readonly error: unknown }): void;
}

/** Returns the path of the entry point of a runner. */
export function runnerEntry(): string {
  try {
    return createRequire(import.meta.url).resolve("./inside/job-runner.ts");
  } catch (cause) {
    const message =
      "work: a handler file requires the job runner of the d-engine package, which is missing: " +
      "mark d-engine as external in your bundler, or restart if a deploy has removed the package";
    throw new EngineError("INVALID_REQUEST", message, { cause });
  }
}

export function launchThread(entry: string, listener: LaunchListener): Launched {
  // The handler's own code may use `parentPort`.
  const { port1: port, port2 } = new MessageChannel();
  const unread = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  const execArgv = threadArguments(process.execArgv);
  const thread = new Worker(entry, {
    workerData: { port: port2, unread } satisfies ThreadData,
    transferList: [port2],
    name: "d-engine job",
    ...(execArgv && { execArgv }),
  });
  const receive = ({ dEngineMessage }: ToWorker): void => {
    Atomics.sub(unread, 0, 1);
    listener.onMessage(dEngineMessage);
  };
  let uncaught: { readonly error: unknown } | undefined;
  port.on("message", receive);
  thread.on("error", (error) => {
    uncaught ??= { error };
  });
  thread.once("exit", (code) => {
    for (let last = receiveMessageOnPort(port); last; last = receiveMessageOnPort(port))
      receive(last.message);
    port.close();
    listener.onExit(`exited with code ${code}`, uncaught);
  });
  return { send: (message) => port.postMessage(message), kill: () => void thread.terminate() };
}

export function launchProcess(entry: string, listener: LaunchListener): Launched {
  // In a group of its own, the child gets no Ctrl-C, and the programs that it starts die with it.
  const hasGroups = process.getgid !== undefined;
  const child = fork(entry, [], {
    execArgv: processArguments(process.execArgv),
    env: processEnvironment(process.env),
    serialization: "advanced",
    // The last one is `LIFELINE_FD`.
    stdio: ["ignore", "inherit", "inherit", "ipc", "pipe"],
    detached: hasGroups,
  });
  let hasExited = false;
  const kill = (): void => {
    // After the exit, the id may belong to another process.
    if (hasExited || child.pid === undefined) return;
    try {
      process.kill(hasGroups ? -child.pid : child.pid, "SIGKILL");
    } catch {
      // No process is left.
    }
  };
  let failure: Error | undefined;
  child.on("error", (error) => {
    if (child.pid === undefined) failure = error;
  });
  child.on("message", (received: Partial<ToWorker> | null) => {
    if (received?.dEngineMessage !== undefined) listener.onMessage(received.dEngineMessage);
  });
  child.once("exit", () => {
    kill();
    hasExited = true;
  });
  child.once("close", (code, signal) => {
    if (failure !== undefined) listener.onExit(`could not start: ${failure.message}`);
    else if (signal === null) listener.onExit(`exited with code ${code}`);
    else listener.onExit(`was killed by ${signal}${memoryHint(signal)}`);
  });
  return { send: (message) => void (child.connected && child.send(message)), kill };
}

/** V8 aborts at its heap limit, and the kernel kills at a container's limit. */
function memoryHint(signal: NodeJS.Signals): string {
  return signal === "SIGABRT" || signal === "SIGKILL" ? ", perhaps for lack of memory" : "";
}
