import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { isEngineError } from "../../../base/errors.ts";
import { type HostPort, parseHostPort } from "../../../wire/rpc/endpoints.ts";
import type { EtcdFlags } from "./etcd-flags.ts";
import type { HonoredFlag } from "./flag-table.ts";

/** One of etcd's URLs, such as `https://10.0.0.1:2379`. */
export interface EtcdUrl {
  readonly text: string;
  readonly isSecure: boolean;
  /** `host:port`, or `unix:PATH`. */
  readonly address: string;
  /** `undefined` for a Unix socket. */
  readonly tcp: HostPort | undefined;
}

/** @throws ConfigError that blames `flag` */
export function parseUrl(flags: EtcdFlags, flag: HonoredFlag, text: string): EtcdUrl {
  const [, scheme = "", rest = ""] = /^(https?|unixs?):\/\/(.+)$/.exec(text) ?? [];
  const isSecure = scheme.endsWith("s");
  if (scheme.startsWith("unix")) {
    if (!flag.includes("peer") && flag !== "initial-cluster") {
      return { text, isSecure, address: `unix:${rest}`, tcp: undefined };
    }
    throw flags.error(flag, `has the Unix socket ${text}`, "use http or https between members");
  }
  const isListen = flag.startsWith("listen-");
  try {
    const tcp = parseHostPort(rest, { portMin: isListen ? 0 : 1 });
    return { text, isSecure, address: tcp.text, tcp };
  } catch (error) {
    if (!isEngineError(error, "INVALID_ADDRESS")) throw error;
    const fix = "write http://HOST:PORT or https://HOST:PORT, without a path";
    throw flags.error(flag, `has the invalid URL ${JSON.stringify(text)}`, fix);
  }
}

/** Returns a flag's URLs in etcd's order, or `undefined` if it is not set. */
export function urlsOf(flags: EtcdFlags, flag: HonoredFlag): readonly EtcdUrl[] | undefined {
  const texts = flags.get(flag) as readonly string[] | undefined;
  return texts && [...texts].sort().map((text) => parseUrl(flags, flag, text));
}

/** Returns the address to bind, as Go would: `localhost` is IPv4, and `0.0.0.0` is also IPv6. */
export function bindAddress(flags: EtcdFlags, flag: HonoredFlag, url: EtcdUrl): string {
  if (url.tcp === undefined) return url.address;
  const { host, port, text } = url.tcp;
  if (host === "localhost") return `127.0.0.1:${port}`;
  if (isWildcard(url)) return `[::]:${port}`;
  if (isIP(host) !== 0) return text;
  throw flags.error(flag, `has a host name in ${url.text}`, "listen on an IP address or localhost");
}

export function isWildcard({ tcp }: EtcdUrl): boolean {
  return tcp?.host === "0.0.0.0" || tcp?.host === "::";
}

/** Whether two `host:port` addresses are equal, or have one port and hosts that share an IP. */
export async function leadToSamePort(one: string, other: string): Promise<boolean> {
  const [a, b] = [parseHostPort(one), parseHostPort(other)];
  if (a.text === b.text || a.port !== b.port) return a.text === b.text;
  const [ofA, ofB] = await Promise.all([addressesOf(a.host), addressesOf(b.host)]);
  return ofA.some((address) => ofB.includes(address));
}

async function addressesOf(host: string): Promise<readonly string[]> {
  // A name that does not resolve matches only itself, and the caller reports the mismatch.
  const found = await lookup(host, { all: true }).catch(() => []);
  return found.map(({ address }) => address);
}
