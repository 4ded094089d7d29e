import { EngineError } from "../../../base/errors.ts";
import { nodeChannel } from "../../../client/connections/default-ports.ts";
import { CLUSTER_HEADER, FOR_CLUSTER_HEADER } from "../../../client/connections/known-cluster.ts";
import { FOR_MEMBER_HEADER } from "../../../client/connections/relaying-channel.ts";
import {
  CODE_TRAILER,
  LEADER_TRAILER,
  RETRY_AFTER_TRAILER,
} from "../../../client/protocol/wire-errors.ts";
import { CALL_STATUS, callStatusName } from "../../../wire/rpc/call-status.ts";
import type {
  CallEnd,
  CallHeaders,
  NodeChannel,
  OpenCall,
  ReceivedHeaders,
} from "../../../wire/rpc/call-types.ts";
import { type ClientTls, tlsSourceOf } from "../../../wire/rpc/client/client-tls.ts";
import type { LocalNode } from "../../node/kv-node/local-node.ts";
import type { OwnAddress } from "../../node/services/cluster-view.ts";
import { type CallPassing, PASSED_HEADER } from "../../node/streams/call-passing.ts";
import {
  type ServedCall,
  type ServedRequest,
  type ServedService,
  type ServedStream,
  type ServeUnary,
  StatusError,
} from "../../node/streams/served-call.ts";

export interface MemberRelaySetup {
  /** Sent with calls that name no cluster, such as etcd's: another may have a member's address now. */
  readonly clusterId: string;
  /** Returns the other members' addresses, as advertised to clients. */
  readonly others: () => readonly string[];
  /** Whether an address is this node's, for a caller that dialed `authority`. */
  readonly isOwn: (address: string, authority: string) => boolean;
  /** Opens a channel to another member. */
  readonly open: (address: string) => NodeChannel;
}

/** No response size limit: the target member already enforces its own. */
const answerBytesMax = -1;

/** Creates a relay from a node to the other members in its current configuration. */
export function memberRelay(
  node: Pick<LocalNode, "status" | "identity">,
  ownAddress: OwnAddress,
  clientTls: (() => ClientTls) | undefined,
): MemberRelay {
  const tls = tlsSourceOf(clientTls);
  return new MemberRelay({
    clusterId: node.identity.clusterId,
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

/** Bytes that a relayed call may buffer in each direction before its sender is paused. */
const bufferedBytesMax = 1024 * 1024;
const connectTimeoutMs = 500;

/**
 * Relays calls for clients that can reach this node but not the member they want, for example
 * because they connect through a tunnel or from outside the members' network. The relay calls only
 * members, and forwards only what the client sent, so it grants no extra access. A relayed call is
 * never relayed again.
 */
export class MemberRelay implements CallPassing {
  readonly #setup: MemberRelaySetup;
  readonly #channels = new Map<string, NodeChannel>();

  constructor(setup: MemberRelaySetup) {
    this.#setup = setup;
  }

  /** Wraps a service so that calls addressed to other members are relayed. */
  serving(served: ServedService): ServedService {
    const { unary = {}, streams = {} } = served;
    const answers = Object.entries(unary).map(([name, answer]): [string, ServeUnary] => [
      name,
      (request, call) => {
        const address = this.#targetOf(call);
        return address === undefined ? answer(request, call) : this.ask(address, request, call);
      },
    ]);
    const serves = Object.entries(streams).map(([name, serve]): [string, typeof serve] => [
      name,
      (call) => {
        const address = this.#targetOf(call);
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
   * Returns the address to relay the call to, or `undefined` to serve it on this node.
   *
   * @throws EngineError `INVALID_REQUEST` if the address does not belong to a member
   */
  #targetOf({ headers, authority }: ServedRequest): string | undefined {
    const address = headers.get(FOR_MEMBER_HEADER)[0];
    if (address === undefined) return undefined;
    const { others, isOwn } = this.#setup;
    const other = others().find((known) => known === address);
    if (other !== undefined || isOwn(String(address), authority)) return other;
    throw new EngineError(
      "INVALID_REQUEST",
      "cannot relay the call: no member has its target address",
    );
  }

  async ask(
    ...[address, request, call]: [string, ...Parameters<ServeUnary>]
  ): Promise<{ readonly body: Uint8Array }> {
    const channel = await this.reach(address);
    return await new Promise((resolve, reject) => {
      const { signal, timeoutMs } = call;
      const cancel = channel.ask(
        { ...startOf(call, this.#setup.clusterId), timeoutMs },
        request,
        (answer) => {
          signal.removeEventListener("abort", cancel);
          if (answer instanceof Uint8Array) resolve({ body: answer });
          else if (!this.#isFromStranger(answer, call)) reject(errorOf(answer));
          else reject(notRelayed(`${address} belongs to another cluster`));
        },
      );
      signal.addEventListener("abort", cancel, { once: true });
    });
  }

  /** Whether another cluster has refused the call. A client that names its cluster checks that itself. */
  #isFromStranger({ code, metadata }: CallEnd, { headers }: ServedRequest): boolean {
    const { clusterId } = this.#setup;
    const isOther = (metadata.get(CLUSTER_HEADER)[0] ?? clusterId) !== clusterId;
    const isRefused = code === CALL_STATUS.FAILED_PRECONDITION;
    return isOther && isRefused && headers.get(FOR_CLUSTER_HEADER)[0] === undefined;
  }

  serve(address: string, call: ServedCall): ServedStream {
    return new RelayedCall(call, this.#setup.clusterId, this.reach(address));
  }

  /** @throws EngineError `CLUSTER_UNAVAILABLE`, which signals that the call had no effect */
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
    throw notRelayed(await channel.noConnection());
  }
}

/** A streaming call relayed between a client and its target member. */
class RelayedCall implements ServedStream {
  readonly #call: ServedCall;
  #upstream: OpenCall | undefined;
  #isOver = false;
  #toMember = 0;
  #toClient = 0;

  constructor(call: ServedCall, clusterId: string, connected: Promise<NodeChannel>) {
    this.#call = call;
    // Do not read from the client until the member is connected.
    call.setPaused(true);
    connected
      .then((channel) => this.#open(channel, clusterId))
      .catch((error: unknown) => call.end(error));
  }

  received(message: Uint8Array): void {
    this.#toMember += message.length;
    if (this.#toMember > bufferedBytesMax) this.#call.setPaused(true);
    this.#upstream?.send(message, () => {
      this.#toMember -= message.length;
      if (!this.#isOver && this.#toMember <= bufferedBytesMax) this.#call.setPaused(false);
    });
  }

  inputEnded(): void {
    this.#upstream?.end();
  }

  closed(): void {
    this.#isOver = true;
    this.#upstream?.cancel();
  }

  #open(channel: NodeChannel, clusterId: string): void {
    if (this.#isOver) return;
    const call = this.#call;
    const way = channel.open(startOf(call, clusterId), {
      received: (message) => {
        this.#toClient += message.length;
        if (this.#toClient > bufferedBytesMax) way.pause();
        call.send(message, () => {
          this.#toClient -= message.length;
          if (this.#toClient <= bufferedBytesMax) way.resume();
        });
      },
      ended: (end) => call.end(end.code === CALL_STATUS.OK ? undefined : errorOf(end)),
    });
    this.#upstream = way;
    call.setPaused(false);
  }
}

/** Builds the outbound call from the client's path and headers. */
function startOf(call: ServedRequest, clusterId: string) {
  const token = call.caller.tokenForMembers?.();
  return {
    path: call.path,
    headers: {
      [FOR_CLUSTER_HEADER]: clusterId,
      ...copied(call.headers, ["authorization", "token", FOR_CLUSTER_HEADER]),
      ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
      [PASSED_HEADER]: "1",
    },
    greeted: (headers: ReceivedHeaders) => call.greet(copied(headers, [CLUSTER_HEADER])),
  };
}

/** Converts the member's final status into the error for the client. */
function errorOf({ code, details, metadata, isUntouched }: CallEnd): Error {
  if (isUntouched) return notRelayed(details);
  const trailers = [CODE_TRAILER, LEADER_TRAILER, RETRY_AFTER_TRAILER, CLUSTER_HEADER];
  const name = callStatusName(code);
  const status = Object.hasOwn(CALL_STATUS, name) ? (name as keyof typeof CALL_STATUS) : "UNKNOWN";
  return new StatusError(status, details, copied(metadata, trailers));
}

function notRelayed(why: string): EngineError {
  return new EngineError("CLUSTER_UNAVAILABLE", `cannot relay the call: ${why}`);
}

function copied(headers: ReceivedHeaders, names: readonly string[]): CallHeaders {
  const found = names.flatMap((name) => {
    const value = headers.get(name)[0];
    return typeof value === "string" ? [[name, value] as const] : [];
  });
  return Object.fromEntries(found);
}
