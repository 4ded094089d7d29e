import type { MessagePort } from "node:worker_threads";
import type { EngineErrorCode } from "../../base/errors.ts";
import type { LogFields } from "../../base/ports/logger.ts";
import type { BackupCredentials } from "../../member/backup/targets/s3/backup-credentials.ts";
import type { SentError } from "../../member/server/control/sendable.ts";
import type { ThreadWelcome } from "../../member/server/thread/thread-messages.ts";
import type { NodeIdentity, RecoveryProgress } from "../../raft/ports/storage-engine.ts";
import type { ClaimingConfig } from "../embedded-engine.ts";

/** The `workerData` of an engine's thread. */
export interface WorkerStart {
  readonly config: Omit<ClaimingConfig, "logger" | "onProgress" | "signal">;
  /** Whether `backupCredentials` is a function, which stays in the parent thread. */
  readonly asksForCredentials: boolean;
  /** Whether the parent thread has an `onHandOver`. */
  readonly handsOver: boolean;
  readonly localReads: boolean;
  /** The version that the parent thread runs. A deploy may have replaced the files since. */
  readonly version: string;
  /** The channel to the parent thread's clients. */
  readonly port: MessagePort;
  /** Shared counter of log lines sent but not yet written; `undefined` if there is no logger. */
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
  /** The `error` log field, serialized separately because it usually holds an `Error`. */
  readonly error: SentError | undefined;
}

/** Lifecycle and log messages from the worker. Client responses use a separate channel. */
export type WorkerMessage =
  | { readonly kind: "handOver" }
  | { readonly kind: "started"; readonly started: StartedWorker }
  | { readonly kind: "progress"; readonly progress: RecoveryProgress }
  /** A message of a diagnostics channel. Its `error`, if any, travels beside it. */
  | {
      readonly kind: "event";
      readonly name: string;
      readonly fields: object;
      readonly error: SentError | undefined;
    }
  | { readonly kind: "line"; readonly line: SentLine }
  | {
      readonly kind: "warning";
      readonly message: string;
      readonly type: string;
      readonly code: string | undefined;
    }
  /** Asks the parent for a `CredentialsReply`. */
  | { readonly kind: "credentials" }
  /** The engine failed to start or has stopped. `error` is `undefined` after a clean close. */
  | { readonly kind: "ended"; readonly error: SentError | undefined };

/** The only message from the parent to the worker. */
export type CredentialsReply =
  | { readonly kind: "found"; readonly credentials: BackupCredentials }
  | { readonly kind: "failed"; readonly message: string; readonly code: EngineErrorCode };
