import { isEngineError } from "../../../base/errors.ts";
import { assertNever } from "../../../base/invariant.ts";
import { cluster } from "../../../wire/proto/index.ts";
import { CALL_STATUS } from "../../../wire/rpc/call-status.ts";
import type { CallEnd } from "../../../wire/rpc/call-types.ts";
import { pathOf } from "../../../wire/rpc/method-path.ts";
import { askNode } from "../../protocol/ask-node.ts";
import { failureOfStatus } from "../../protocol/call-failure.ts";
import type { TransportFailure } from "../../protocol/client-transport.ts";
import type { WatchInput, WatchOutput } from "../../protocol/watch-messages.ts";
import { sessionNumberOf } from "../../protocol/wire-errors.ts";
import type { InboundSource } from "../inbound-stream.ts";
import { ContractWatch, type WatchCreation } from "./contract-watch.ts";
import { type CallTarget, unsupported } from "./own-services.ts";

export interface ContractWatchesSetup extends CallTarget {
  /** Fetches a cluster revision that includes every write acknowledged before the call. */
  readonly revisionNow: () => Promise<number>;
  /** Receives each watch message and its size on the wire. */
  readonly received: (output: WatchOutput, bytes: number) => void;
  /** Called when the stream ends and its watches must resume on another node. */
  readonly ended: (failure: TransportFailure) => void;
}

/**
 * Maximum number of watches per node. Each watch is a separate call, and Rust servers allow only
 * 100 concurrent calls per connection, including reads and writes.
 */
const watchesMax = 64;
const probeTimeoutMs = 4_000;

const metadataPath = pathOf(cluster.ClusterManagementService.method.getClusterMetadata);

/**
 * Emulates a watch stream on a node that has only the upstream d-engine `Watch` RPC, which watches
 * one key or prefix and has no history. A watch can resume from an earlier stream only if nothing
 * was written in between; otherwise it fails with `COMPACTED`.
 */
export class ContractWatches implements InboundSource<WatchInput> {
  readonly #setup: ContractWatchesSetup;
  readonly #watches = new Map<number, ContractWatch>();
  #paused = false;
  #isOver = false;

  constructor(setup: ContractWatchesSetup) {
    this.#setup = setup;
  }

  send(input: WatchInput): void {
    switch (input.kind) {
      case "create":
        this.#create(input);
        return;
      case "cancel":
        this.#watches.get(input.id)?.cancel();
        this.#watches.delete(input.id);
        return;
      case "progress":
        void this.#probe(input.id);
        return;
      default:
        assertNever(input);
    }
  }

  pause(): void {
    this.#paused = true;
    for (const watch of this.#watches.values()) watch.setPaused(true);
  }

  resume(): void {
    this.#paused = false;
    for (const watch of this.#watches.values()) watch.setPaused(false);
  }

  cancel(): void {
    this.#isOver = true;
    for (const watch of this.#watches.values()) watch.cancel();
    this.#watches.clear();
  }

  #create(creation: WatchCreation): void {
    const { address, received } = this.#setup;
    const { id } = creation;
    if (creation.startRevision > 0 && creation.resumed === undefined) {
      this.#refuse(id, unsupported(address, "watches from a past revision (fromRevision)"));
      return;
    }
    if (this.#watches.size >= watchesMax) {
      const message =
        `${address}: this client has reached its limit of ${watchesMax} watches on a server ` +
        "that implements only the upstream d-engine API";
      this.#refuse(id, { kind: "refused", code: "RATE_LIMITED", message });
      return;
    }
    const watch = new ContractWatch(creation, {
      ...this.#setup,
      paused: this.#paused,
      received: (output, bytes) => {
        if (output.kind === "canceled") this.#watches.delete(id);
        received(output, bytes);
      },
      failed: (error) => this.#failed(id, error),
      ended: (end) => this.#ended(id, end),
    });
    if (!watch.isPossible) {
      this.#refuse(id, unsupported(address, "range watches (use a key or a prefix)"));
      return;
    }
    this.#watches.set(id, watch);
    watch.open();
  }

  #failed(id: number, error: unknown): void {
    if (!isEngineError(error)) throw error;
    const { code, message } = error;
    this.#end(id, { kind: "refused", code, message: `${this.#setup.address}: ${message}` });
  }

  #ended(id: number, end: CallEnd): void {
    const { address } = this.#setup;
    const failure = failureOfStatus(address, end);
    if (end.code === CALL_STATUS.RESOURCE_EXHAUSTED) {
      this.#refuse(id, { kind: "refused", code: "RATE_LIMITED", message: failure.message });
    } else if (end.code === CALL_STATUS.UNIMPLEMENTED) {
      this.#refuse(id, unsupported(address, 'watches (a Rust server needs its feature "watch")'));
    } else if (end.code === CALL_STATUS.OK) {
      this.#end(id, { kind: "lost", message: `${address}: the watch has ended` });
    } else this.#end(id, failure);
  }

  /** Ends only this watch for a watch-specific error, and the whole stream for any other. */
  #end(id: number, failure: TransportFailure): void {
    if (failure.kind === "refused" && watchSpecificCodes.has(failure.code)) {
      this.#refuse(id, failure);
      return;
    }
    this.cancel();
    this.#setup.ended({ kind: "lost", message: failure.message });
  }

  #refuse(id: number, { code, message }: TransportFailure & { readonly kind: "refused" }): void {
    this.#watches.delete(id);
    this.#setup.received({ kind: "canceled", id, code: sessionNumberOf(code), message }, 0);
  }

  /**
   * Probes for liveness, since an idle server sends nothing. Any response shows that it is alive.
   */
  async #probe(id: number): Promise<void> {
    const { channel, address, headers, received } = this.#setup;
    const answer = await askNode(channel, {
      path: metadataPath,
      headers: headers(),
      timeoutMs: probeTimeoutMs,
      address,
      body: new Uint8Array(0),
    });
    const isThere = answer instanceof Uint8Array || answer.kind === "refused";
    if (isThere && !this.#isOver) received({ kind: "progress", id, revision: 0 }, 0);
  }
}

const watchSpecificCodes: ReadonlySet<string> = new Set([
  "INVALID_REQUEST",
  "INVALID_RESPONSE",
  "UNIMPLEMENTED",
  "PERMISSION_DENIED",
  "UNAUTHENTICATED",
]);
