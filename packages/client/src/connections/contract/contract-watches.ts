import { assertNever, isEngineError } from "@d-engine/core";
import { cluster } from "@d-engine/proto";
import type { CallEnd } from "@d-engine/rpc";
import { CALL_STATUS, pathOf } from "@d-engine/rpc";
import { askNode } from "../../protocol/ask-node.js";
import { failureOfStatus } from "../../protocol/call-failure.js";
import type { TransportFailure } from "../../protocol/client-transport.js";
import type { WatchInput, WatchOutput } from "../../protocol/watch-messages.js";
import { sessionNumberOf } from "../../protocol/wire-errors.js";
import type { InboundSource } from "../inbound-stream.js";
import { ContractWatch, type WatchCreation } from "./contract-watch.js";
import { lacking, type NodeWay } from "./own-services.js";

export interface ContractWatchesSetup extends NodeWay {
  /** Of the cluster: that of every write which was answered before the question, or a later one. */
  readonly revisionNow: () => Promise<number>;
  /** Takes what the watches bring, and the bytes that it took on the wire. */
  readonly received: (output: WatchOutput, bytes: number) => void;
  /** Nothing more is received; the watches are to go on elsewhere. */
  readonly ended: (failure: TransportFailure) => void;
}

/**
 * Watches at one node, each of which is a call: servers in Rust take a hundred calls on a connection, and
 * reads and writes need some of them.
 */
const watchesMax = 64;
const proofTimeoutMs = 4_000;

const metadataPath = pathOf(cluster.ClusterManagementService.method.getClusterMetadata);

/**
 * A stream of watches at a node that has only the contract's `Watch`, which reports one key or prefix, from
 * now on. What was missed between two streams cannot be had there: a watch that goes on behind another
 * stream does so when nothing was written since, and is told `COMPACTED` otherwise.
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
        void this.#prove(input.id);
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
      this.#refuse(id, lacking(address, "watches of what was before (fromRevision)"));
      return;
    }
    if (this.#watches.size >= watchesMax) {
      const message =
        `${address}: this client has ${watchesMax} watches there, the most that it opens at a server ` +
        "with only the common contract";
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
      this.#refuse(id, lacking(address, "watches of a range: choose a key or a prefix"));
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
      this.#refuse(id, lacking(address, 'watches (a server in Rust needs its feature "watch")'));
    } else if (end.code === CALL_STATUS.OK) {
      this.#end(id, { kind: "lost", message: `${address}: the watch has ended` });
    } else this.#end(id, failure);
  }

  /** What concerns this watch alone ends it; anything else says something about the node. */
  #end(id: number, failure: TransportFailure): void {
    if (failure.kind === "refused" && ofOneWatch.has(failure.code)) {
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

  /** A server that has nothing to report says nothing: any answer shows that it is there. */
  async #prove(id: number): Promise<void> {
    const { channel, address, headers, received } = this.#setup;
    const answer = await askNode(channel, {
      path: metadataPath,
      headers: headers(),
      timeoutMs: proofTimeoutMs,
      address,
      body: new Uint8Array(0),
    });
    const isThere = answer instanceof Uint8Array || answer.kind === "refused";
    if (isThere && !this.#isOver) received({ kind: "progress", id, revision: 0 }, 0);
  }
}

const ofOneWatch: ReadonlySet<string> = new Set([
  "INVALID_REQUEST",
  "INVALID_RESPONSE",
  "UNIMPLEMENTED",
  "PERMISSION_DENIED",
  "UNAUTHENTICATED",
]);
