import { EngineError } from "@d-engine/core";
import { type HostPort, parseHostPort } from "@d-engine/rpc";
import type { ListenerTls } from "../security/server-tls.js";
import type { Http2Port } from "./http2/http2-port.js";
import { usableListenAddress } from "./listen-address.js";

/**
 * Binds the server to `listen`, port 0 meaning any free one, and resolves to where it listens.
 * Rejects with `INVALID_ADDRESS`, naming the address, what is wrong with it and the way out.
 */
export async function bind(
  server: Http2Port,
  listen: string,
  tls: ListenerTls | undefined,
): Promise<HostPort> {
  const wanted = parseHostPort(usableListenAddress(listen), { portMin: 0 });
  try {
    const port = await server.listen(wanted, tls);
    return parseHostPort(wanted.text.replace(/:\d+$/, `:${port}`));
  } catch (error) {
    const cause = error as NodeJS.ErrnoException;
    const reason = REASONS.get(cause.code ?? "") ?? cause.message;
    const message = `cannot listen on ${wanted.text}: ${reason}`;
    throw new EngineError("INVALID_ADDRESS", message, { cause });
  }
}

const REASONS: ReadonlyMap<string, string> = new Map([
  ["EADDRINUSE", "another process uses this port; stop it, or choose another port"],
  ["EACCES", "this user may not use this port; choose one from 1024 up"],
  ["EADDRNOTAVAIL", "this machine does not have this address; use one of its own, or 127.0.0.1"],
  ["ENOTFOUND", "the host name cannot be resolved"],
  ["EAI_AGAIN", "the host name cannot be resolved at the moment"],
]);
