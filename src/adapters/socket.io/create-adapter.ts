import type { Adapter } from "socket.io-adapter";
import { EngineError } from "../../base/errors.ts";
import { checkOf, isFunction, isOptions, isText } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { isClient } from "../../coordination/recipe-checks.ts";
import { ChannelAdapter, type Namespace } from "./channel-adapter.ts";
import type { SocketAdapterOptions } from "./options.ts";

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
