import { isIPv6, type Socket, SocketAddress } from "node:net";
import type { ChannelOptions, experimental } from "@grpc/grpc-js";
import loadGrpcJs from "#load-grpc-js";
import { realTime } from "../../base/timing/real-time.ts";

/** The target scheme that makes the gRPC library resolve addresses through `AbortableResolver`. */
const scheme = "d-engine";
/** The channel option through which the resolver finds its channel's `ConnectAttempts`. */
const optionName = "d-engine.connect-attempts";

type Address = experimental.SubchannelAddress;

/**
 * Lets a channel abort its pending connection attempts. On close, the gRPC library leaves them to
 * the OS, which retries a dead host for two minutes and keeps the process alive meanwhile.
 */
export class ConnectAttempts {
  /** The latest attempt for each address. */
  readonly #attempts = new Map<string, AbortController>();
  readonly #connected = new Set<Socket>();
  #isOver = false;

  /** Returns the gRPC target for `host:port`. The channel must also be given `options`. */
  target(address: string): string {
    // Register every time, because another copy of this module may have replaced the resolver.
    loadGrpcJs().experimental.registerResolver(scheme, AbortableResolver);
    return `${scheme}:${address}`;
  }

  get options(): ChannelOptions {
    return { [optionName]: this };
  }

  /** Must be called for each socket that connects. */
  connected(socket: Socket): void {
    this.#connected.add(socket);
    socket.once("close", () => this.#connected.delete(socket));
  }

  /** Aborts pending connection attempts, and any that the library starts later after a backoff. */
  abandon(): void {
    this.#isOver = true;
    const held = new Set<string>();
    for (const { remoteAddress = "", remotePort = 0 } of this.#connected) {
      held.add(addressKey(remoteAddress, remotePort));
    }
    for (const [place, attempt] of this.#attempts) if (!held.has(place)) attempt.abort();
  }

  /** Wraps an address so that the library's attempts to connect to it can be aborted. */
  abortable(place: Address): Address {
    if (!("host" in place)) return place;
    const name = addressKey(place.host, place.port);
    const begin = (): AbortSignal => this.#begin(name);
    // The library passes this object to `net.connect`, which accepts a signal but never removes its
    // listener. So create a new signal for each attempt; the previous attempt has ended by then.
    const abortable = {
      ...place,
      get signal(): AbortSignal {
        return begin();
      },
    };
    return abortable;
  }

  #begin(place: string): AbortSignal {
    const attempt = new AbortController();
    this.#attempts.set(place, attempt);
    // Abort asynchronously: a socket ignores an abort that happens before `connect`.
    if (this.#isOver) realTime.queueMicrotask(() => attempt.abort());
    return attempt.signal;
  }
}

/** Normalizes an address, so that equivalent spellings compare equal. */
function addressKey(host: string, port: number): string {
  const address = isIPv6(host)
    ? new SocketAddress({ address: host, family: "ipv6" }).address
    : host;
  return `${address} ${port}`;
}

/** Wraps the library's DNS resolver to make its addresses abortable. */
class AbortableResolver implements experimental.Resolver {
  readonly #resolver: experimental.Resolver;

  constructor(
    { path }: experimental.GrpcUri,
    listener: experimental.ResolverListener,
    options: ChannelOptions,
  ) {
    const attempts = options[optionName] as ConnectAttempts;
    const listen: experimental.ResolverListener = (found, ...more) => {
      if (!found.ok) return listener(found, ...more);
      const value = found.value.map(({ addresses }) => ({
        addresses: addresses.map((place) => attempts.abortable(place)),
      }));
      return listener({ ok: true, value }, ...more);
    };
    this.#resolver = loadGrpcJs().experimental.createResolver(
      { scheme: "dns", path },
      listen,
      options,
    );
  }

  updateResolution(): void {
    this.#resolver.updateResolution();
  }

  destroy(): void {
    this.#resolver.destroy();
  }

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path;
  }
}
