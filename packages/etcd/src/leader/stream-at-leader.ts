import type { ServedCall, ServedStream, ServeStream } from "@d-engine/node";
import { refusal } from "../errors.js";
import type { EtcdNode } from "../etcd-node.js";
import { hadNoEffect, isForwarded, leaderAddress } from "./at-leader.js";
import { leaderChange } from "./leader-change.js";

/**
 * Serves a stream on the leader. The stream ends when leadership changes, and the client opens a
 * new one.
 *
 * A new stream waits for an election, because a JSON client such as Patroni opens one stream per
 * renewal and does not retry.
 */
export function streamAtLeader(etcd: EtcdNode, serve: ServeStream): ServeStream {
  return (call) => {
    if (etcd.node.driver.leads) return serve(call);
    if (isForwarded(call)) throw refusal("noLeader");
    return new WaitingStream(etcd, call, serve);
  };
}

/** Keeps the call paused until this node either is the leader or has connected to the leader. */
class WaitingStream implements ServedStream {
  readonly #call: ServedCall;
  #stream: ServedStream | undefined;
  #hasInputEnded = false;
  #isClosed = false;

  constructor(etcd: EtcdNode, call: ServedCall, serve: ServeStream) {
    this.#call = call;
    call.setPaused(true);
    this.#findLeader(etcd, serve).then(
      (found) => call.during(() => this.#start(found)),
      (error: unknown) => call.end(error),
    );
  }

  received(message: Uint8Array): void {
    this.#stream?.received(message);
  }

  inputEnded(): void {
    this.#hasInputEnded = true;
    this.#stream?.inputEnded();
  }

  closed(): void {
    this.#isClosed = true;
    this.#stream?.closed();
  }

  async #findLeader(etcd: EtcdNode, serve: ServeStream): Promise<ServeStream> {
    const { driver } = etcd.node;
    const { members, streams } = etcd.setup;
    const { clock } = streams.watch;
    const endMs = clock.nowMs() + driver.options.requestTimeoutMs;
    while (!this.#isClosed && clock.nowMs() < endMs) {
      if (driver.leads) return serve;
      if (!driver.serving) throw refusal("stopped");
      const address = leaderAddress(etcd);
      try {
        if (address !== undefined) {
          await members.reach?.(address);
          return (call) => members.serve(address, call);
        }
      } catch (error) {
        if (!hadNoEffect(error)) throw error;
      }
      await leaderChange(etcd, Math.max(0, endMs - clock.nowMs()));
    }
    throw refusal("noLeader");
  }

  #start(serve: ServeStream): void {
    if (this.#isClosed) return;
    // Unpause first, because `serve` may pause the call again.
    this.#call.setPaused(false);
    this.#stream = serve(this.#call);
    if (this.#hasInputEnded) this.#stream.inputEnded();
  }
}
