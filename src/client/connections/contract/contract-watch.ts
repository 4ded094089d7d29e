import { client } from "../../../wire/proto/index.ts";
import type { CallEnd, OpenCall } from "../../../wire/rpc/call-types.ts";
import { pathOf } from "../../../wire/rpc/method-path.ts";
import type { WatchInput, WatchOutput } from "../../protocol/watch-messages.ts";
import { sessionNumberOf } from "../../protocol/wire-errors.ts";
import { decodeWatchResponse, encodeWatchRequest } from "./contract-watch-wire.ts";
import type { CallTarget } from "./own-services.ts";

export type WatchCreation = WatchInput & { readonly kind: "create" };

export interface ContractWatchSetup extends Omit<CallTarget, "clock"> {
  readonly revisionNow: () => Promise<number>;
  readonly paused: boolean;
  readonly received: (output: WatchOutput, bytes: number) => void;
  /** Called when the watch fails with an error. */
  readonly failed: (error: unknown) => void;
  /** Called when the node ends the call. */
  readonly ended: (end: CallEnd) => void;
}

const watchPath = pathOf(client.RaftClientService.method.watch);

/**
 * One watch, run as a call to the upstream d-engine `Watch` RPC. The node sends headers once the
 * watch is registered. Only then do we fetch the cluster revision, so no later write can be missed.
 */
export class ContractWatch {
  readonly #creation: WatchCreation;
  readonly #setup: ContractWatchSetup;
  readonly #request: Uint8Array | undefined;
  #call: OpenCall | undefined;
  #paused: boolean;
  /** Messages received before the start revision is known; `undefined` afterwards. */
  #early: Uint8Array[] | undefined = [];
  #isOver = false;

  constructor(creation: WatchCreation, setup: ContractWatchSetup) {
    this.#creation = creation;
    this.#setup = setup;
    this.#paused = setup.paused;
    this.#request = encodeWatchRequest(creation);
  }

  /** Whether the upstream d-engine API can express the key selection. */
  get isPossible(): boolean {
    return this.#request !== undefined;
  }

  open(): void {
    const { channel, headers, ended } = this.#setup;
    const start = { path: watchPath, headers: headers(), greeted: () => void this.#begin() };
    const call = channel.open(start, {
      received: (body) => {
        if (this.#early === undefined) this.#take(body);
        else this.#early.push(body);
      },
      ended: (end) => {
        if (this.#isOver) return;
        this.#isOver = true;
        ended(end);
      },
    });
    this.#call = call;
    if (this.#request !== undefined) call.send(this.#request);
    call.end();
    if (this.#paused) call.pause();
  }

  setPaused(paused: boolean): void {
    this.#paused = paused;
    if (paused) this.#call?.pause();
    else if (this.#early === undefined) this.#call?.resume();
  }

  cancel(): void {
    this.#isOver = true;
    this.#call?.cancel();
  }

  async #begin(): Promise<void> {
    // Pause the stream until the start revision is known.
    this.#call?.pause();
    let revision: number;
    try {
      revision = await this.#setup.revisionNow();
    } catch (error) {
      this.#fail(error);
      return;
    }
    if (this.#isOver) return;
    const { id, startRevision } = this.#creation;
    const reached = startRevision - 1;
    if (startRevision > 0 && revision > reached) {
      const { address } = this.#setup;
      const message =
        `writes after revision ${reached} may have been missed because ${address} keeps no ` +
        "watch history; read the keys again and open a new watch";
      this.#cancelWith("COMPACTED", message);
      return;
    }
    const early = this.#early ?? [];
    this.#early = undefined;
    this.#setup.received({ kind: "created", id, revision: Math.max(revision, reached) }, 0);
    for (const body of early) this.#take(body);
    if (!this.#paused) this.#call?.resume();
  }

  #take(body: Uint8Array): void {
    if (this.#isOver) return;
    const { id, previous, noPut, noDelete } = this.#creation;
    const { received, address } = this.#setup;
    try {
      const said = decodeWatchResponse(body, previous);
      if (said.kind === "alive") received({ kind: "progress", id, revision: 0 }, 0);
      else if (said.kind === "lost") {
        this.#cancelWith("WATCH_BUFFER_OVERFLOW", `${address}: the server dropped watch events`);
      } else {
        const { event } = said;
        const { revision } = event;
        const isWanted = event.kind === "put" ? !noPut : !noDelete;
        if (!isWanted) received({ kind: "progress", id, revision }, 0);
        else
          received(
            { kind: "events", id, events: [event], revision, bytes: body.length },
            body.length,
          );
      }
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    if (this.#isOver) return;
    this.cancel();
    this.#setup.failed(error);
  }

  #cancelWith(code: "COMPACTED" | "WATCH_BUFFER_OVERFLOW", message: string): void {
    this.cancel();
    const { id } = this.#creation;
    this.#setup.received({ kind: "canceled", id, code: sessionNumberOf(code), message }, 0);
  }
}
