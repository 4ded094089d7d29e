import type { Listener } from "../../../member/server/wire/listeners.ts";
import type { EtcdFlags } from "./etcd-flags.ts";
import { clientRoutes, onlyPages } from "./http-routes.ts";
import { DEFAULT_CLIENT_URL, DEFAULT_PEER_URL } from "./member-settings.ts";
import { commonNameOf } from "./tls/certificate-rules.ts";
import type { OpenTls } from "./tls/open-tls.ts";
import { bindAddress, type EtcdUrl, parseUrl, urlsOf } from "./urls.ts";

export interface ListenUrl extends EtcdUrl {
  /** The address to bind. */
  readonly listen: string;
}

/** The URLs of the four `--listen-*` flags. */
export type ListenUrls = Readonly<
  Record<"peer" | "client" | "client-http" | "metrics", readonly ListenUrl[]>
>;

/** @throws ConfigError */
export function listenUrls(flags: EtcdFlags): ListenUrls {
  const taken = new Map<string, string>();
  const of = (kind: keyof ListenUrls, ...unset: readonly string[]): readonly ListenUrl[] => {
    const flag = `listen-${kind}-urls` as const;
    const urls = urlsOf(flags, flag) ?? unset.map((text) => parseUrl(flags, flag, text));
    return urls.flatMap((url) => {
      const listen = bindAddress(flags, flag, url);
      const use = `${url.isSecure ? "https" : "http"} in ${flags.keyOf(flag)}`;
      const earlier = url.tcp?.port === 0 ? undefined : taken.get(listen);
      taken.set(listen, use);
      if (earlier === undefined) return { ...url, listen };
      // The same listener under two names, such as localhost and 127.0.0.1.
      if (earlier === use) return [];
      throw flags.error(flag, `has ${url.text}, which is taken by ${earlier}`, "use another port");
    });
  };
  return {
    peer: of("peer", DEFAULT_PEER_URL),
    client: of("client", DEFAULT_CLIENT_URL),
    "client-http": of("client-http"),
    metrics: of("metrics"),
  };
}

/** Describes what each URL serves. */
export function listenersOf(
  flags: EtcdFlags,
  urls: ListenUrls,
  tls: Readonly<Record<"client" | "peer", OpenTls | undefined>>,
): readonly Listener[] {
  const at = ({ listen, isSecure }: ListenUrl, side: "client" | "peer") => ({
    listen,
    tls: isSecure ? tls[side]?.listener : undefined,
  });
  const userOf: Listener["userOf"] = flags.get("client-cert-auth")
    ? (socket) => commonNameOf(socket.getPeerCertificate())
    : undefined;
  const verifies = (side: "client" | "peer"): boolean => tls[side]?.listener.refusal !== undefined;
  const hasOwnHttp = urls["client-http"].length > 0;
  return [
    ...urls.peer.map((url): Listener => {
      // A peer URL must not be an easier way in than the client URLs.
      const isEasier = verifies("client") && !(url.isSecure && verifies("peer"));
      const grpc = isEasier ? "peersOnly" : "peers";
      return { ...at(url, "peer"), grpc, http: onlyPages(/^\/version$/) };
    }),
    ...urls.client.map((url): Listener => {
      const http = hasOwnHttp ? onlyPages(/^$/) : clientRoutes(flags, url);
      return { ...at(url, "client"), grpc: "clients", http, userOf };
    }),
    ...urls["client-http"].map((url): Listener => {
      return { ...at(url, "client"), grpc: "none", http: clientRoutes(flags, url) };
    }),
    ...urls.metrics.map((url): Listener => {
      const http = onlyPages(/^\/(?:metrics|health|(?:livez|readyz)(?:\/\w+)?)$/);
      return { ...at(url, "client"), grpc: "none", http, isForOperators: true };
    }),
  ];
}
