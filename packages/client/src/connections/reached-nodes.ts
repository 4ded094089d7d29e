import type { CallEnd, CallListener, CallStart, NodeChannel, OpenCall } from "@d-engine/rpc";
import { CALL_STATUS, HEALTH_PATH } from "@d-engine/rpc";
import type { ConnectionPorts } from "./connection-ports.js";

/**
 * Header of a call that is meant for the member with this address, which the client cannot reach: whoever
 * gets it passes it on, or answers it if that is its own address.
 * @internal
 */
export const FOR_MEMBER_HEADER = "x-d-engine-for-member";

/**
 * The same surroundings for a client that may reach only some of the members, as through a tunnel or from
 * outside of their network: what is meant for a member that was never reached goes to one that was, which
 * passes it on. As soon as there is a direct way, that is taken.
 */
export function throughReached(ports: ConnectionPorts): ConnectionPorts {
  const direct = new Set<DirectWay>();
  return {
    ...ports,
    openChannel: (address) => {
      const own: DirectWay = { channel: ports.openChannel(address), wasUp: false };
      direct.add(own);
      return new ReachingChannel(address, own, direct);
    },
  };
}

interface DirectWay {
  readonly channel: NodeChannel;
  wasUp: boolean;
}

class ReachingChannel implements NodeChannel {
  readonly #address: string;
  readonly #own: DirectWay;
  readonly #all: Set<DirectWay>;
  /** To the node that passes on what is meant for this one. */
  #detour: NodeChannel | undefined;

  constructor(address: string, own: DirectWay, all: Set<DirectWay>) {
    this.#address = address;
    this.#own = own;
    this.#all = all;
  }

  get isUp(): boolean {
    return this.#isReached || this.#detour?.isUp === true;
  }

  get bytesReceived(): number | undefined {
    return this.#way.bytesReceived;
  }

  async becomesUp(timeoutMs: number): Promise<boolean> {
    if ((await this.#own.channel.becomesUp(timeoutMs)) && this.#isReached) return true;
    // Who was there and is gone is down for others, too: the client has to look for another.
    if (this.#own.wasUp) return false;
    for (const { channel, wasUp } of [...this.#all]) {
      if (!wasUp || !channel.isUp || !(await this.#leadsHere(channel, timeoutMs))) continue;
      this.#detour = channel;
      return true;
    }
    return false;
  }

  /** Asked beforehand, so that "could not connect", which has no effect, stays apart from the rest. */
  #leadsHere(channel: NodeChannel, timeoutMs: number): Promise<boolean> {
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
    this.#way.renew();
  }

  ask(
    call: CallStart,
    request: Uint8Array,
    done: (answer: Uint8Array | CallEnd) => void,
  ): () => void {
    return this.#way.ask(this.#meant(call), request, done);
  }

  open(call: CallStart, listener: CallListener): OpenCall {
    return this.#way.open(this.#meant(call), listener);
  }

  close(): void {
    this.#all.delete(this.#own);
    this.#own.channel.close();
  }

  /** Whether there is a direct way; from then on no other is taken. */
  get #isReached(): boolean {
    const { isUp } = this.#own.channel;
    if (isUp) {
      this.#own.wasUp = true;
      this.#detour = undefined;
    }
    return isUp;
  }

  get #way(): NodeChannel {
    return this.#detour ?? this.#own.channel;
  }

  #meant(call: CallStart): CallStart {
    if (this.#detour === undefined) return call;
    return { ...call, headers: { ...call.headers, [FOR_MEMBER_HEADER]: this.#address } };
  }
}
