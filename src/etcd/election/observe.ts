import { decodeLastingRequest } from "../../member/node/streams/decode-request.ts";
import type {
  ServedCall,
  ServedStream,
  ServeStream,
} from "../../member/node/streams/served-call.ts";
import type { KvEvent } from "../../store/kv/history/kv-event.ts";
import { pairOf } from "../../store/kv/query/read-range.ts";
import type { LeaseNames } from "../../store/kv/store-state.ts";
import {
  type KeyValueSchema,
  LeaderRequestSchema,
  LeaderResponseSchema,
} from "../../wire/proto/etcd.ts";
import { create, type MessageInitShape, toBinary } from "../../wire/proto/index.ts";
import { toEtcdTextError } from "../errors.ts";
import { Queue, type QueueSetup } from "../lock/queue.ts";

/** Streams the current leader, then every change of leader or value. */
export function serveObserve(setup: QueueSetup): ServeStream {
  return (call) => new Observation(setup, call);
}

class Observation implements ServedStream {
  readonly #setup: QueueSetup;
  readonly #call: ServedCall;
  readonly #over = new AbortController();
  #isBegun = false;

  constructor(setup: QueueSetup, call: ServedCall) {
    this.#setup = setup;
    this.#call = call;
  }

  received(message: Uint8Array): void {
    // The call takes one request. Ignore any extra ones from a faulty client.
    if (this.#isBegun) return;
    this.#isBegun = true;
    const { name } = decodeLastingRequest(LeaderRequestSchema, message);
    const { caller, authority, headers } = this.#call;
    const { signal } = this.#over;
    const queue = new Queue(this.#setup, name, { caller, authority, headers, signal });
    this.#observe(queue).catch((error: unknown) => {
      if (!signal.aborted) this.#call.end(toEtcdTextError(error));
    });
  }

  inputEnded(): void {
    if (!this.#isBegun) this.#call.end();
  }

  closed(): void {
    this.#over.abort();
  }

  /** Rereads the leader whenever its key is deleted or events were missed, until the call ends. */
  async #observe(queue: Queue): Promise<void> {
    const { leaseNames } = this.#setup.etcd.node.store;
    for (;;) {
      const { first, revision } = await queue.first();
      if (first === undefined) {
        await queue.follow(queue.span, revision, ({ record }) => record !== undefined);
        continue;
      }
      await this.#sendUpdate(first, revision);
      await queue.follow({ key: first.key }, revision, async (event) => {
        const { record } = event;
        if (record === undefined) return true;
        await this.#sendUpdate(keyValueOf(event, record, leaseNames), event.revision);
        return false;
      });
    }
  }

  /** Sends one update. Resolves when the client is ready for more. */
  async #sendUpdate(kv: MessageInitShape<typeof KeyValueSchema>, revision: number): Promise<void> {
    const header = { ...this.#setup.etcd.headerMessage(), revision: BigInt(revision) };
    const answer = toBinary(LeaderResponseSchema, create(LeaderResponseSchema, { header, kv }));
    await new Promise<void>((taken) => this.#call.send(answer, taken));
  }
}

function keyValueOf({ key }: KvEvent, record: NonNullable<KvEvent["record"]>, leases: LeaseNames) {
  const { createRevision, modRevision, version, lease, ...bytes } = pairOf(key, record, false);
  return {
    ...bytes,
    createRevision: BigInt(createRevision),
    modRevision: BigInt(modRevision),
    version: BigInt(version),
    lease: leases.aliasOf(lease),
  };
}
