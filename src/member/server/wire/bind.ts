import { EngineError } from "../../../base/errors.ts";
import { filesSync } from "../../../platform/threads/files-sync.ts";
import { type HostPort, isSocket, parseHostPort } from "../../../wire/rpc/endpoints.ts";
import type { Http2Port } from "./http2/http2-port.ts";
import { usableListenAddress } from "./listen-address.ts";
import type { Listener } from "./listeners.ts";
import type { ListenerTls } from "./tls-types.ts";

/**
 * Binds the server to `listen` (port 0 picks a free port) and resolves to the bound address.
 * Rejects with `INVALID_ADDRESS`, giving the address, the problem and a suggested fix.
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

/** Like `bind`, but also for a Unix socket, whose file a crashed node may have left behind. */
export async function bindListener(server: Http2Port, { listen, tls }: Listener): Promise<void> {
  if (!isSocket(listen)) return void (await bind(server, listen, tls));
  const path = listen.slice("unix:".length);
  try {
    if (filesSync.lstat(path, { throwIfNoEntry: false })?.isSocket()) filesSync.rm(path);
    await server.listen({ path }, tls);
  } catch (cause) {
    const message = `cannot listen on the socket ${path}: ${(cause as Error).message}`;
    throw new EngineError("INVALID_ADDRESS", message, { cause });
  }
}

const REASONS: ReadonlyMap<string, string> = new Map([
  ["EADDRINUSE", "another process is using this port; stop it or choose another port"],
  ["EACCES", "this user may not bind this port; choose port 1024 or higher"],
  [
    "EADDRNOTAVAIL",
    "this address does not belong to this machine; use one that does, or 127.0.0.1",
  ],
  ["ENOTFOUND", "the host name cannot be resolved"],
  ["EAI_AGAIN", "the host name cannot be resolved at the moment"],
]);
