import type { ClientTls } from "@d-engine/client";
import {
  CLUSTER_HEADER,
  CODE_TRAILER,
  FOR_CLUSTER_HEADER,
  FOR_MEMBER_HEADER,
  LEADER_TRAILER,
  nodeChannel,
  RETRY_AFTER_TRAILER,
} from "@d-engine/client/internal";
import { EngineError } from "@d-engine/core";
import {
  type CallPassing,
  type LocalNode,
  type OwnAddress,
  PASSED_HEADER,
  type ServedCall,
  type ServedRequest,
  type ServedService,
  type ServedStream,
  type ServeUnary,
  StatusError,
} from "@d-engine/node";
import {
  CALL_STATUS,
  type CallEnd,
  type CallHeaders,
  callStatusName,
  type NodeChannel,
  type OpenCall,
  type ReceivedHeaders,
} from "@d-engine/rpc";
import { tlsSourceOf } from "@d-engine/rpc/http2";

export interface MemberRelaySetup {
  /** Addresses of the other members, as they are told to clients. */
  readonly others: () => readonly string[];
  /** Whether an address is this node's, for a caller that dialed `authority`. */
  readonly isOwn: (address: string, authority: string) => boolean;
  /** A way to one of them. */
  readonly open: (address: string) => NodeChannel;
}

/** No bound of its own: members answer within theirs, and what may not go in does not come out. */
const answerBytesMax = -1;

/** Of a node, to the other members of its cluster as it knows them. */
export function memberRelay(
  node: Pick<LocalNode, "status">,
  ownAddress: OwnAddress,
  clientTls: (() => ClientTls) | undefined,
): MemberRelay {
  const tls = tlsSourceOf(clientTls);
  return new MemberRelay({
    others: () => {
      const { configuration, nodeId } = node.status();
      return configuration.members.filter(({ id }) => id !== nodeId).map(({ address }) => address);
    },
    isOwn: (address, authority) => {
      const { configuration, nodeId } = node.status();
      const own = configuration.members.find(({ id }) => id === nodeId);
      return address === own?.address || address === ownAddress(authority);
    },
    open: (address) => nodeChannel(address, { answerBytesMax, tls }),
  });
}

/** Bytes that one call may have on the way through, in each direction, before its sender is not read. */
const passingBytesMax = 1024 * 1024;
const connectTimeoutMs = 500;

/**
 * Passes calls on to the member that they are meant for, for clients that can reach this node and not that
 * one: behind a tunnel, or outside of the network in which the members have their addresses. Only members
 * are called, with nothing but what the client sent, so nobody gets further than the members would let him.
 * A call that is passed on is not passed on again.
 */
export class MemberRelay implements CallPassing {
  readonly #setup: MemberRelaySetup;
  readonly #channels = new Map<string, NodeChannel>();

  constructor(setup: MemberRelaySetup) {
    this.#setup = setup;
  }

  /** The same service, for calls that are meant for other members too. */
  serving(served: ServedService): ServedService {
    const { unary = {}, streams = {} } = served;
    const answers = Object.entries(unary).map(([name, answer]): [string, ServeUnary] => [
      name,
      (request, call) => {
        const address = this.#meant(call);
        return address === undefined ? answer(request, call) : this.ask(address, request, call);
      },
    ]);
    const serves = Object.entries(streams).map(([name, serve]): [string, typeof serve] => [
      name,
      (call) => {
        const address = this.#meant(call);
        return address === undefined ? serve(call) : this.serve(address, call);
      },
    ]);
    return { ...served, unary: Object.fromEntries(answers), streams: Object.fromEntries(serves) };
  }

  close(): void {
    for (const channel of this.#channels.values()) channel.close();
    this.#channels.clear();
  }

  /**
   * Of the other member that the call is for; `undefined` where it is this node, or anyone.
   *
   * @throws EngineError `INVALID_REQUEST` for an address that no member has
   */
  #meant({ headers, authority }: ServedRequest): string | undefined {
    const address = headers.get(FOR_MEMBER_HEADER)[0];
    if (address === undefined) return undefined;
    const { others, isOwn } = this.#setup;
    const other = others().find((known) => known === address);
    if (other !== undefined || isOwn(String(address), authority)) return other;
    throw new EngineError(
      "INVALID_REQUEST",
      "no member has the address that the call is meant for",
    );
  }

  async ask(
    ...[address, request, call]: [string, ...Parameters<ServeUnary>]
  ): Promise<{ readonly body: Uint8Array }> {
    const channel = await this.reach(address);
    return await new Promise((resolve, reject) => {
      const { signal, timeoutMs } = call;
      const cancel = channel.ask({ ...startOf(call), timeoutMs }, request, (answer) => {
        signal.removeEventListener("abort", cancel);
        if (answer instanceof Uint8Array) resolve({ body: answer });
        else reject(errorOf(answer));
      });
      signal.addEventListener("abort", cancel, { once: true });
    });
  }

  serve(address: string, call: ServedCall): ServedStream {
    return new RelayedCall(call, this.reach(address));
  }

  /** @throws EngineError `CLUSTER_UNAVAILABLE`, so that the caller knows that nothing was done */
  async reach(address: string): Promise<NodeChannel> {
    const others = this.#setup.others();
    for (const [former, left] of this.#channels) {
      if (others.includes(former)) continue;
      this.#channels.delete(former);
      left.close();
    }
    const channel = this.#channels.get(address) ?? this.#setup.open(address);
    this.#channels.set(address, channel);
    if (channel.isUp || (await channel.becomesUp(connectTimeoutMs))) return channel;
    const why = await channel.noConnection();
    throw new EngineError("CLUSTER_UNAVAILABLE", `passing the call on failed: ${why}`);
  }
}

/** One call with messages that go on, between a client and the member that it means. */
class RelayedCall implements ServedStream {
  readonly #call: ServedCall;
  #way: OpenCall | undefined;
  #isOver = false;
  #toMember = 0;
  #toClient = 0;

  constructor(call: ServedCall, connected: Promise<NodeChannel>) {
    this.#call = call;
    // Nothing is received before there is somebody to pass it on to.
    call.setPaused(true);
    connected.then(
      (channel) => this.#open(channel),
      (error: unknown) => call.end(error),
    );
  }

  received(message: Uint8Array): void {
    this.#toMember += message.length;
    if (this.#toMember > passingBytesMax) this.#call.setPaused(true);
    this.#way?.send(message, () => {
      this.#toMember -= message.length;
      if (!this.#isOver && this.#toMember <= passingBytesMax) this.#call.setPaused(false);
    });
  }

  inputEnded(): void {
    this.#way?.end();
  }

  closed(): void {
    this.#isOver = true;
    this.#way?.cancel();
  }

  #open(channel: NodeChannel): void {
    if (this.#isOver) return;
    const call = this.#call;
    const way = channel.open(startOf(call), {
      received: (message) => {
        this.#toClient += message.length;
        if (this.#toClient > passingBytesMax) way.pause();
        call.send(message, () => {
          this.#toClient -= message.length;
          if (this.#toClient <= passingBytesMax) way.resume();
        });
      },
      ended: (end) => call.end(end.code === CALL_STATUS.OK ? undefined : errorOf(end)),
    });
    this.#way = way;
    call.setPaused(false);
  }
}

/** As the client began it. */
function startOf(call: ServedRequest) {
  return {
    path: call.path,
    headers: {
      ...copied(call.headers, ["authorization", "token", FOR_CLUSTER_HEADER]),
      [PASSED_HEADER]: "1",
    },
    greeted: (headers: ReceivedHeaders) => call.greet(copied(headers, [CLUSTER_HEADER])),
  };
}

/** As the member ended it. */
function errorOf({ code, details, metadata }: CallEnd): StatusError {
  const trailers = [CODE_TRAILER, LEADER_TRAILER, RETRY_AFTER_TRAILER, CLUSTER_HEADER];
  const name = callStatusName(code);
  const status = Object.hasOwn(CALL_STATUS, name) ? (name as keyof typeof CALL_STATUS) : "UNKNOWN";
  return new StatusError(status, details, copied(metadata, trailers));
}

function copied(headers: ReceivedHeaders, names: readonly string[]): CallHeaders {
  const found = names.flatMap((name) => {
    const value = headers.get(name)[0];
    return typeof value === "string" ? [[name, value] as const] : [];
  });
  return Object.fromEntries(found);
}
