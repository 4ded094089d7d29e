import type { EngineClient } from "@d-engine/client";
import { checkOf, declareCall, isFunction, isOptions, isText } from "@d-engine/client/internal";
import { isClient } from "@d-engine/coordination/internal";
import { EngineError } from "@d-engine/core";
import type { Adapter } from "socket.io-adapter";
import { ChannelAdapter, type Namespace } from "./channel-adapter.js";
import type { SocketAdapterOptions } from "./options.js";

const isDelay = checkOf("a number of milliseconds, from 1 to 2^31 - 1", (ms) => {
  return typeof ms === "number" && ms >= 1 && ms < 2 ** 31;
});
const checkCreateAdapter = declareCall("createAdapter", {
  client: isClient,
  options: isOptions<SocketAdapterOptions>({
    prefix: isText,
    onMissed: isFunction,
    onError: isFunction,
    heartbeatInterval: isDelay,
    heartbeatTimeout: isDelay,
  }),
});

/**
 * Creates an adapter through which the Socket.IO servers of all processes act as one. Broadcasts, rooms,
 * acknowledgements, `fetchSockets` and `serverSideEmit` then reach every process, without touching the
 * disk. A message is JSON with binary values, and can have 8 MiB. It arrives at most once.
 *
 * Close the server before the engine. The adapter never closes the client.
 *
 * @example
 * import { Server } from "socket.io";
 *
 * const io = new Server({ adapter: createAdapter(client) });
 * io.to("lobby").emit("news", "for the sockets of every process");
 * @throws EngineError `INVALID_REQUEST` from the server's constructor or `adapter`, if it has the option
 *   `connectionStateRecovery`
 */
export function createAdapter(
  client: EngineClient | PromiseLike<EngineClient>,
  options: SocketAdapterOptions = {},
): (namespace: unknown) => Adapter {
  checkCreateAdapter({ client, options });
  // Socket.IO calls this with `new`, which an arrow function does not allow.
  return function adapterOf(given) {
    const namespace = given as Namespace;
    if (namespace.server.opts.connectionStateRecovery) {
      const message =
        "createAdapter: connectionStateRecovery needs stored messages, and this adapter stores none; " +
        "remove that option, and let clients reload their state when they connect";
      throw new EngineError("INVALID_REQUEST", message);
    }
    return new ChannelAdapter(namespace, client, { ...options });
  };
}
