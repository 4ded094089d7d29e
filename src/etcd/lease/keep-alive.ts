import { streamCaller } from "../../member/node/kv-node/caller.ts";
import { decodeRequest } from "../../member/node/streams/decode-request.ts";
import type {
  ServedCall,
  ServedStream,
  ServeStream,
} from "../../member/node/streams/served-call.ts";
import {
  LeaseKeepAliveRequestSchema,
  LeaseKeepAliveResponseSchema,
} from "../../wire/proto/etcd.ts";
import { create, toBinary } from "../../wire/proto/index.ts";
import { toEtcdError } from "../errors.ts";
import type { EtcdNode } from "../etcd-node.ts";
import { type Renewer, renew } from "./renew.ts";

/** Maximum renewals in flight per stream. Reading pauses at this limit. */
const renewalsMax = 256;

/** Serves the lease keep-alive stream on any member. The stream outlasts changes of leader. */
export function serveKeepAlive(etcd: EtcdNode): ServeStream {
  return (call) => new Renewals(etcd, call);
}

/** One keep-alive stream. Responses are sent in request order, as clients expect. */
class Renewals implements ServedStream {
  readonly #etcd: EtcdNode;
  readonly #call: ServedCall;
  readonly #renewer: Renewer;
  #newest: Promise<void> = Promise.resolve();
  #open = 0;
  #isEnding = false;
  #isClosed = false;

  constructor(etcd: EtcdNode, call: ServedCall) {
    this.#etcd = etcd;
    this.#call = call;
    const { path, authority, headers } = call;
    const caller = streamCaller(call.caller);
    this.#renewer = { path, caller, authority, headers, isClosed: () => this.#isClosed };
  }

  received(message: Uint8Array): void {
    const { ID: id } = decodeRequest(LeaseKeepAliveRequestSchema, message);
    // Build the header before renewing, so that it never implies that the lease existed at a later
    // revision.
    const header = this.#etcd.headerMessage();
    const renewal = renew(this.#etcd, id, this.#renewer);
    // Errors are handled below, in request order.
    renewal.catch(() => undefined);
    this.#open += 1;
    if (this.#open === renewalsMax) this.#call.setPaused(true);
    this.#newest = this.#newest.then(async () => {
      try {
        const answer = create(LeaseKeepAliveResponseSchema, { header, ID: id, TTL: await renewal });
        this.#call.send(toBinary(LeaseKeepAliveResponseSchema, answer));
      } catch (error) {
        this.#call.end(toEtcdError(error));
      }
      if (this.#open === renewalsMax) this.#call.setPaused(false);
      this.#open -= 1;
      if (this.#isEnding && this.#open === 0) this.#call.end();
    });
  }

  inputEnded(): void {
    this.#isEnding = true;
    if (this.#open === 0) this.#call.end();
  }

  closed(): void {
    // Renewals still in flight are harmless, but are not retried.
    this.#isClosed = true;
  }
}
