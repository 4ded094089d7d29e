import { isIPv6, type Socket, SocketAddress } from "node:net";
import type { ChannelOptions, experimental } from "@grpc/grpc-js";
import loadGrpcJs from "#load-grpc-js";

/** In front of an address, it has the gRPC library ask `PlaceResolver` where that is. */
const scheme = "d-engine";
/** The channel option by which that one finds the attempts of its channel. */
const optionName = "d-engine.connect-attempts";

type Place = experimental.SubchannelAddress;

/**
 * Lets a channel give up its attempts to connect. Closed, the gRPC library leaves them to the system, which
 * tries for two minutes to reach a machine that is gone; so long the program around it would not end.
 */
export class ConnectAttempts {
  /** The latest for each place. */
  readonly #attempts = new Map<string, AbortController>();
  readonly #connected = new Set<Socket>();
  #isOver = false;

  /** What to name the library for a channel to `host:port`, with `options` among its own. */
  target(address: string): string {
    // Each time, as another copy of this module may have done so for itself.
    loadGrpcJs().experimental.registerResolver(scheme, PlaceResolver);
    return `${scheme}:${address}`;
  }

  get options(): ChannelOptions {
    return { [optionName]: this };
  }

  /** To be told of each socket that has connected. */
  connected(socket: Socket): void {
    this.#connected.add(socket);
    socket.once("close", () => this.#connected.delete(socket));
  }

  /** Ends those that have not connected, and those that the library still begins after a pause. */
  abandon(): void {
    this.#isOver = true;
    const held = new Set<string>();
    for (const { remoteAddress = "", remotePort = 0 } of this.#connected) {
      held.add(placeName(remoteAddress, remotePort));
    }
    for (const [place, attempt] of this.#attempts) if (!held.has(place)) attempt.abort();
  }

  /** The same place for the library, whose connections there can be aborted. */
  abortable(place: Place): Place {
    if (!("host" in place)) return place;
    const name = placeName(place.host, place.port);
    const begin = (): AbortSignal => this.#begin(name);
    // The library gives this object to `net.connect`, which takes a signal, and listens to it for good. So
    // each attempt has one of its own; the one before is over.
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
    // A socket that is aborted before it connects would connect all the same.
    if (this.#isOver) queueMicrotask(() => attempt.abort());
    return attempt.signal;
  }
}

/** One name for all ways to write an address. */
function placeName(host: string, port: number): string {
  const address = isIPv6(host)
    ? new SocketAddress({ address: host, family: "ipv6" }).address
    : host;
  return `${address} ${port}`;
}

/** Finds names and addresses as the library does by itself. */
class PlaceResolver implements experimental.Resolver {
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
