import { isIP } from "node:net";
import { checkServerIdentity, type PeerCertificate } from "node:tls";
import type { ChannelCredentials } from "@grpc/grpc-js";
import loadGrpcJs from "#load-grpc-js";
import type { TlsContext } from "../../wire/rpc/client/client-tls.ts";
import { parseHostPort } from "../../wire/rpc/endpoints.ts";

/** The credentials and options that secure a gRPC library channel. @internal */
export interface ChannelSecurity {
  readonly credentials: ChannelCredentials;
  /** Merge these into the channel options. */
  readonly options: Readonly<Record<string, string>>;
}

const overrideKey = "grpc.ssl_target_name_override";
/** A placeholder SNI name: the gRPC library would send an IP address, which TLS forbids. */
const namelessServer = "node.invalid";

/** Returns the security settings for a channel to `address` (`host:port`). @internal */
export function channelSecurity(tls: TlsContext | undefined, address: string): ChannelSecurity {
  const { credentials } = loadGrpcJs();
  if (tls === undefined) return { credentials: credentials.createInsecure(), options: {} };
  const { context, serverName } = tls;
  const { host } = parseHostPort(address);
  if (serverName === undefined && isIP(host) > 0) {
    const judged = {
      checkServerIdentity: (_: string, cert: PeerCertificate) => checkServerIdentity(host, cert),
    };
    return {
      credentials: credentials.createFromSecureContext(context, judged),
      options: { [overrideKey]: namelessServer },
    };
  }
  return {
    credentials: credentials.createFromSecureContext(context),
    options: serverName === undefined ? {} : { [overrideKey]: serverName },
  };
}
