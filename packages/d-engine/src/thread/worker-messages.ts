import type { MessagePort } from "node:worker_threads";
import type { NodeIdentity } from "@d-engine/core";
import type { LogFields, SentError, ThreadWelcome } from "@d-engine/server";
import type { EngineConfig } from "../embedded-engine.js";

/** What an engine's thread is started with. */
export interface WorkerStart {
  readonly config: Omit<EngineConfig, "logger" | "onProgress" | "signal">;
  readonly localReads: boolean;
  /** Where its clients are. */
  readonly port: MessagePort;
  /** Lines that were sent and not taken yet, shared; `undefined` when nobody wants lines. */
  readonly unreadLines: Int32Array | undefined;
}

export interface StartedWorker {
  readonly identity: NodeIdentity;
  readonly address: string | undefined;
  readonly adminAddress: string | undefined;
  /** A worker gets no exit event when its process ends, so the main thread removes the sockets. */
  readonly lockSocket: string | undefined;
  readonly welcome: ThreadWelcome;
}

export interface SentLine {
  readonly level: "info" | "warn" | "error";
  readonly message: string;
  readonly fields: LogFields | undefined;
  /** The field of this name, which is one in nearly all lines that tell of a failure. */
  readonly error: SentError | undefined;
}

/** What it tells of itself, beside the answers to its clients. */
export type WorkerMessage =
  | { readonly kind: "started"; readonly started: StartedWorker }
  | { readonly kind: "line"; readonly line: SentLine }
  /** It did not start, or has ended; without an error when it was closed. */
  | { readonly kind: "ended"; readonly error: SentError | undefined };
