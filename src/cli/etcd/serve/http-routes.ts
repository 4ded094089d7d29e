import type { Listener } from "../../../member/server/wire/listeners.ts";
import type { EtcdFlags } from "./etcd-flags.ts";
import type { EtcdUrl } from "./urls.ts";

const plainText = "text/plain; charset=utf-8";

/** Serves only the paths that match, and neither streamed requests nor WebSockets. */
export function onlyPages(paths: RegExp): Listener["http"] {
  return (all) => (call) => {
    if (paths.test(call.path)) all(call);
    else call.answer(404, plainText, "404 page not found\n");
  };
}

/** The routes of a client URL, after `--enable-grpc-gateway` and `--host-whitelist`. */
export function clientRoutes(flags: EtcdFlags, { isSecure }: EtcdUrl): Listener["http"] {
  const hosts = flags.get("host-whitelist") ?? ["*"];
  const hasGateway = flags.get("enable-grpc-gateway") ?? true;
  return (all) => {
    const routes = hasGateway ? all : onlyPages(/^\/(?!v3)/)(all);
    // The list guards against DNS rebinding, which cannot get past a certificate.
    if (isSecure || hosts.includes("*")) return routes;
    const checked: typeof all = (call) => {
      const host = call.authority.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
      if (hosts.includes(host)) routes(call);
      else call.answer(421, plainText, "the Host header is not in --host-whitelist\n");
    };
    return Object.assign(checked, routes);
  };
}
