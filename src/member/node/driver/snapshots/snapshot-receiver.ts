import type { NodeId, RequestId } from "../../../../base/ids.ts";
import type { InputEvent, Reply } from "../../../../raft/effects.ts";
import type { InstallSnapshot } from "../../../../raft/message.ts";
import type { RaftNode } from "../../../../raft/raft-node.ts";
import { isWellFormed } from "./chunk-window.ts";
import { Cooldown } from "./cooldown.ts";
import {
  type BuiltSnapshot,
  IncomingSnapshot,
  type IncomingSnapshotSetup,
} from "./incoming-snapshot.ts";

export interface SnapshotReceiverSetup extends IncomingSnapshotSetup {
  readonly node: RaftNode;
  readonly post: (event: InputEvent) => void;
  readonly issueRequestId: () => RequestId;
  /** Replaces the state synchronously once the core has accepted the snapshot. */
  readonly install: (built: BuiltSnapshot) => void;
  /** Reports a fatal error. */
  readonly failed: (error: Error) => void;
}

/**
 * Receives snapshots from the leader, one at a time. If two transfers compete, the later term wins,
 * then the higher index, then the later offer.
 * A fully received snapshot is always installed first, since committed state
 * is always safe to install. A transfer of identical bytes resumes where it left off, even from
 * another sender.
 */
export class SnapshotReceiver {
  readonly #setup: SnapshotReceiverSetup;
  readonly #backOff: Cooldown;
  #incoming: IncomingSnapshot | undefined;
  #built: { readonly requestId: RequestId; readonly snapshot: BuiltSnapshot } | undefined;
  /** Pending cleanup of the previous transfer. The next one starts after it. */
  #ending: Promise<void> | undefined;
  #closed = false;

  constructor(setup: SnapshotReceiverSetup) {
    this.#setup = setup;
    this.#backOff = new Cooldown(setup.clock);
  }

  get receiving(): boolean {
    return this.#incoming !== undefined;
  }

  chunks(from: NodeId, message: InstallSnapshot): void {
    if (this.#closed) return;
    if (!isWellFormed(message)) {
      this.#setup.counters.snapshotMessagesMalformed += 1;
      return;
    }
    // The sender retries if it gets no response.
    if (this.#ending !== undefined || !this.#backOff.over) return;
    this.#incomingFor(message)?.offer(from, message);
  }

  /** Returns whether the reply was for a snapshot. */
  reply(reply: Reply): boolean {
    const built = this.#built;
    if (built === undefined || reply.requestId !== built.requestId) return false;
    this.#built = undefined;
    this.#drop(false);
    if (reply.kind === "installed") {
      this.#setup.counters.snapshotsInstalled += 1;
      this.#setup.install(built.snapshot);
    }
    return true;
  }

  /** Discards a transfer once the log has caught up with it. Call after each core step. */
  check(): void {
    const incoming = this.#incoming;
    if (incoming === undefined || this.#built !== undefined) return;
    if (incoming.label.lastIncluded.index <= this.#setup.node.commitIndex) this.#drop(true);
  }

  /** Closes the current transfer, keeping its data for the next startup. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#drop(false);
    await this.#ending;
  }

  #incomingFor(message: InstallSnapshot): IncomingSnapshot | undefined {
    const current = this.#incoming;
    if (current?.isOf(message.label)) return current;
    if (current !== undefined) {
      if (!current.complete && beats(message, current)) this.#drop(true);
      return undefined;
    }
    const { label, term } = message;
    const incoming = new IncomingSnapshot(
      this.#setup,
      { label, term },
      {
        progress: (to, { lastIncluded }, nextChunk) =>
          this.#setup.post({ kind: "snapshotProgress", to, lastIncluded, nextChunk }),
        built: (snapshot) => this.#onBuilt(snapshot),
        failed: (error) => this.#onFailed(incoming, error),
        broken: (error) => this.#setup.failed(error),
      },
    );
    this.#incoming = incoming;
    const { index } = label.lastIncluded;
    this.#setup.logger.info(`receiving a snapshot up to entry ${index}, ${label.bytes} bytes`);
    return incoming;
  }

  #onBuilt(snapshot: BuiltSnapshot): void {
    if (this.#closed) return;
    this.#backOff.succeeded();
    const { lastIncluded } = snapshot.label;
    const requestId = this.#setup.issueRequestId();
    this.#built = { requestId, snapshot };
    const { configuration } = snapshot;
    this.#setup.post({ kind: "snapshotReceived", requestId, lastIncluded, configuration });
  }

  #onFailed(incoming: IncomingSnapshot, error: unknown): void {
    const { counters, logger } = this.#setup;
    counters.snapshotReceiptFailures += 1;
    const delayMs = this.#backOff.failed();
    const why = error instanceof Error ? error.message : String(error);
    const what = `receiving the snapshot up to entry ${incoming.label.lastIncluded.index}`;
    logger.warn(`${what} failed, retrying in ${delayMs} ms: ${why}`, { error });
    if (this.#incoming === incoming) this.#incoming = undefined;
  }

  #drop(discard: boolean): void {
    const incoming = this.#incoming;
    if (incoming === undefined) return;
    this.#incoming = undefined;
    this.#ending = incoming
      .end(discard)
      .catch((error: unknown) => {
        this.#setup.logger.warn("failed to close a received snapshot", { error });
      })
      .finally(() => {
        this.#ending = undefined;
      });
  }
}

function beats(message: InstallSnapshot, current: IncomingSnapshot): boolean {
  if (message.term !== current.term) return message.term > current.term;
  // A leader that has lost or canceled its snapshot may take another one at the same index.
  return message.label.lastIncluded.index >= current.label.lastIncluded.index;
}
