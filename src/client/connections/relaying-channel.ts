import { CALL_STATUS } from "../../wire/rpc/call-status.ts";
import type {
  CallEnd,
  CallListener,
  CallStart,
  NodeChannel,
  OpenCall,
} from "../../wire/rpc/call-types.ts";
import { HEALTH_PATH } from "../../wire/rpc/method-path.ts";
import type { ConnectionPorts } from "./connection-ports.ts";

/**
 * Request header with the address of a member that the client cannot reach directly. The receiving
 * node forwards the call, or handles it if the address is its own.
 * @internal
 */
export const FOR_MEMBER_HEADER = "x-d-engine-for-member";

/**
 * Wraps `ports` for a client that can reach only some members, for example through a tunnel. Calls
 * to a member that was never reachable are relayed through one that is. A direct connection is used
 * as soon as it is available.
 */
export function withRelays(ports: ConnectionPorts): ConnectionPorts {
  const direct = new Set<DirectRoute>();
  return {
    ...ports,
    openChannel: (address) => {
      const own: DirectRoute = { channel: ports.openChannel(address), wasUp: false };
      direct.add(own);
      return new RelayingChannel(address, own, direct);
    },
  };
}

interface DirectRoute {
  readonly channel: NodeChannel;
  wasUp: boolean;
}

class RelayingChannel implements NodeChannel {
  readonly #address: string;
  readonly #own: DirectRoute;
  readonly #all: Set<DirectRoute>;
  /** The channel to the node that relays calls for this member. */
  #relay: NodeChannel | undefined;

  constructor(address: string, own: DirectRoute, all: Set<DirectRoute>) {
    this.#address = address;
    this.#own = own;
    this.#all = all;
  }

  get isUp(): boolean {
    return this.#isReached || this.#relay?.isUp === true;
  }

  get bytesReceived(): number | undefined {
    return this.#route.bytesReceived;
  }

  async becomesUp(timeoutMs: number): Promise<boolean> {
    if ((await this.#own.channel.becomesUp(timeoutMs)) && this.#isReached) return true;
    // A member that used to be reachable is probably down for everyone, so do not relay.
    if (this.#own.wasUp) return false;
    for (const { channel, wasUp } of [...this.#all]) {
      if (!wasUp || !channel.isUp || !(await this.#canRelay(channel, timeoutMs))) continue;
      this.#relay = channel;
      return true;
    }
    return false;
  }

  /** Probes the relay first, so that a call to an unreachable member fails without being sent. */
  #canRelay(channel: NodeChannel, timeoutMs: number): Promise<boolean> {
    const call = { path: HEALTH_PATH, timeoutMs, headers: { [FOR_MEMBER_HEADER]: this.#address } };
    return new Promise((resolve) => {
      channel.ask(call, new Uint8Array(0), (answer) =>
        resolve(answer instanceof Uint8Array || answer.code === CALL_STATUS.UNIMPLEMENTED),
      );
    });
  }

  noConnection(): Promise<string> {
    return this.#own.channel.noConnection();
  }

  renew(): void {
    this.#route.renew();
  }

  ask(
    call: CallStart,
    request: Uint8Array,
    done: (answer: Uint8Array | CallEnd) => void,
  ): () => void {
    return this.#route.ask(this.#withMemberHeader(call), request, done);
  }

  open(call: CallStart, listener: CallListener): OpenCall {
    return this.#route.open(this.#withMemberHeader(call), listener);
  }

  close(): void {
    this.#all.delete(this.#own);
    this.#own.channel.close();
  }

  /** Whether the direct channel is up. Once it has been up, calls are never relayed again. */
  get #isReached(): boolean {
    const { isUp } = this.#own.channel;
    if (isUp) {
      this.#own.wasUp = true;
      this.#relay = undefined;
    }
    return isUp;
  }

  get #route(): NodeChannel {
    return this.#relay ?? this.#own.channel;
  }

  #withMemberHeader(call: CallStart): CallStart {
    if (this.#relay === undefined) return call;
    return { ...call, headers: { ...call.headers, [FOR_MEMBER_HEADER]: this.#address } };
  }
}
