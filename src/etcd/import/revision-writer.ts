import { EngineError, isEngineError } from "../../base/errors.ts";
import type { EtcdClient } from "./etcd-client.ts";
import { isLong, operationsOf } from "./long-revision.ts";
import type { Change, Revision } from "./revision-feed.ts";
import { marksOf, txnOf } from "./revision-txn.ts";
import type { WriteSession } from "./write-session.ts";

/** Maximum number of transactions in flight. */
const inFlightMax = 256;

/**
 * Replays etcd revisions on d-engine, each as one transaction that gets the same revision number.
 */
export class RevisionWriter {
  readonly #target: EtcdClient;
  readonly #session: WriteSession;
  #revision: number;

  /** `session` belongs to `target`, which must match etcd at `revision`. */
  constructor(target: EtcdClient, session: WriteSession, revision: number) {
    this.#target = target;
    this.#session = session;
    this.#revision = revision;
  }

  /** The target's latest revision. */
  get revision(): number {
    return this.#revision;
  }

  /**
   * Writes the first few of `revisions`, which must continue from `revision` without gaps. Resolves
   * with the number written.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE` if the target is unreachable (retry the call);
   *   `INVALID_REQUEST` if the target rejects a write; `VERSION_CONFLICT` if another client has
   *   written to it; `INVALID_RESPONSE` if there is a gap
   */
  async write(revisions: readonly Revision[]): Promise<number> {
    const first = nextBatch(revisions);
    const marks = marksOf(first);
    // The last revision needs no marker change, because no later transaction has to test it.
    const sent = first.slice(0, marks.length + 1);
    if (sent.length === 0) return 0;
    const missing = sent.findIndex(({ number }, at) => number !== this.#revision + at + 1);
    if (missing !== -1) throw missingRevisionError(this.#revision + missing + 1);
    const failures = await this.#send(sent, marks);
    const strange = failures.find((failure) => isEngineError(failure, "VERSION_CONFLICT"));
    if (strange !== undefined) throw strange;
    const isDone = failures.every((failure) => failure === undefined);
    const revision = isDone ? sent.at(-1)!.number : await this.#settledRevision();
    const count = revision - this.#revision;
    const failure = failures[count];
    if (count < 0 || count > sent.length) throw foreignWriteError(revision, this.#revision);
    this.#revision = revision;
    if (typeof failure === "object") {
      if (failure.code === "INVALID_REQUEST") throw unwritable(sent[count]!, failure);
      if (count === 0) throw new EngineError("CLUSTER_UNAVAILABLE", failure.message);
    }
    return count;
  }

  /**
   * Returns each revision's failure, or `undefined` for success. A write that got no response may
   * still have been applied.
   */
  async #send(
    revisions: readonly Revision[],
    marks: readonly Change[],
  ): Promise<readonly (EngineError | "not its turn" | undefined)[]> {
    const [first] = revisions;
    const operations = isLong(first!) ? await operationsOf(this.#target, first!) : undefined;
    const sending = revisions.map(async (revision, at) => {
      const txn = txnOf(revision, marks[at - 1], operations);
      try {
        const written = await this.#session.write(txn);
        if (!written.succeeded) return "not its turn";
        const isSame = written.revision === revision.number;
        return isSame ? undefined : foreignWriteError(written.revision, revision.number);
      } catch (error) {
        if (isEngineError(error)) return error;
        throw error;
      }
    });
    return await Promise.all(sending);
  }

  async #settledRevision(): Promise<number> {
    await this.#session.settle();
    return await this.#target.revision();
  }
}

/**
 * Picks the revisions to send concurrently. An oversized revision is sent alone, because its
 * operations depend on which keys exist after the earlier ones.
 */
function nextBatch(revisions: readonly Revision[]): readonly Revision[] {
  const long = revisions.findIndex(isLong);
  const end = long === -1 ? revisions.length : Math.max(1, long);
  return revisions.slice(0, Math.min(end, inFlightMax));
}

/** The error for a missing revision. Writing later ones would give them the wrong numbers. */
function missingRevisionError(revision: number): EngineError {
  const message = `etcd did not deliver the changes of revision ${revision}; run the import again`;
  return new EngineError("INVALID_RESPONSE", message, { outcome: "rejected" });
}

function unwritable({ number }: Revision, { message }: EngineError): EngineError {
  const way = "Fix the cause and run the import again, or restart it in a new directory";
  const text = `cannot write etcd revision ${number}: ${message}. ${way}`;
  return new EngineError("INVALID_REQUEST", text);
}

function foreignWriteError(revision: number, expected: number): EngineError {
  return new EngineError(
    "VERSION_CONFLICT",
    "d-engine was changed by another client, or a lease has expired on it (it is at " +
      `revision ${revision}, but the last one from etcd was ${expected}): restart the import ` +
      "in a new directory",
  );
}
