import type { Clock } from "../../base/ports/clock.ts";
import type {
  CallEnd,
  CallListener,
  CallStart,
  NodeChannel,
  OpenCall,
  ReceivedHeaders,
} from "../../wire/rpc/call-types.ts";
import type { Prng } from "../prng.ts";

/**
 * Makes a client replace its operation stream every few calls. The client reserves 16 KiB of the
 * byte limit.
 */
export const SIMULATED_PROXY_LIMITS = Object.freeze({ bytesMax: 16 * 1024 + 512, ageMsMax: 1_500 });

const delayMsMax = 20;
const proxyHeaders: ReceivedHeaders = { get: (name) => (name === "via" ? ["2 proxy"] : []) };

/**
 * A proxy in front of a node, as an operation stream sees it. It adds `via` to the response, and
 * delays each request by its own amount, so that a new request can overtake an older one.
 */
export class SimulatedProxy implements NodeChannel {
  readonly #node: NodeChannel;
  readonly #clock: Clock;
  readonly #random: Prng;

  constructor(node: NodeChannel, clock: Clock, random: Prng) {
    this.#node = node;
    this.#clock = clock;
    this.#random = random;
  }

  get isUp(): boolean {
    return this.#node.isUp;
  }

  becomesUp(timeoutMs: number): Promise<boolean> {
    return this.#node.becomesUp(timeoutMs);
  }

  noConnection(): Promise<string> {
    return this.#node.noConnection();
  }

  renew(): void {
    this.#node.renew();
  }

  close(): void {
    this.#node.close();
  }

  ask(
    call: CallStart,
    request: Uint8Array,
    done: (answer: Uint8Array | CallEnd) => void,
  ): () => void {
    return this.#node.ask(call, request, done);
  }

  open(start: CallStart, listener: CallListener): OpenCall {
    const call = this.#node.open(start, listener);
    if (start.greeted === undefined) return call;
    start.greeted(proxyHeaders);
    const delayMs = this.#random.between(0, delayMsMax);
    const pending: (() => void)[] = [];
    const forward = (step: () => void): void => {
      pending.push(step);
      this.#clock.setTimer(delayMs, () => pending.shift()?.());
    };
    return {
      send: (message, taken) => forward(() => call.send(message, taken)),
      end: () => forward(() => call.end()),
      cancel: () => call.cancel(),
      pause: () => call.pause(),
      resume: () => call.resume(),
    };
  }
}
