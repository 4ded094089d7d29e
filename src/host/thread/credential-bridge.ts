import type { MessagePort } from "node:worker_threads";
import {
  askSource,
  type BackupCredentialsProvider,
  CredentialsError,
  functionSource,
} from "../../member/backup/targets/s3/backup-credentials.ts";
import { nodeClock } from "../../store/storage/node/node-clock.ts";
import type { CredentialsReply, WorkerMessage } from "./worker-messages.ts";

/*
 * A function cannot be cloned, so `backupCredentials` stays in the parent thread and the worker
 * calls it by message. The cache is in the worker, so a busy parent delays only renewals.
 */

/** Returns the worker's stand-in for the parent's function. At most one request is in flight. */
export function parentProvider(parent: MessagePort): BackupCredentialsProvider {
  let pending: Promise<CredentialsReply> | undefined;
  return async () => {
    pending ??= new Promise((resolve) => {
      parent.once("message", (reply: CredentialsReply) => {
        pending = undefined;
        resolve(reply);
      });
      parent.postMessage({ kind: "credentials" } satisfies WorkerMessage);
    });
    const reply = await pending;
    if (reply.kind === "failed") throw new CredentialsError(reply.message, reply.code);
    return reply.credentials;
  };
}

/** Calls `provider` for the worker. Always resolves, even if the provider hangs. */
export async function credentialsReply(
  provider: BackupCredentialsProvider,
): Promise<CredentialsReply> {
  try {
    return { kind: "found", credentials: await askSource(functionSource(provider), nodeClock) };
  } catch (error) {
    const { message, code } = error as CredentialsError;
    return { kind: "failed", message, code };
  }
}
