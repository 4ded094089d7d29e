import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import {
  type ChannelResponse,
  decodeChannelResponse,
  encodeChannelRequest,
} from "../../../wire/codec/channel.ts";
import { asChannelPayload, channelPayloadIn } from "../../../wire/codec/channel-query.ts";
import type { Backend, QueryOptions } from "../kv/backend.ts";
import { BackendClient } from "../kv/backend-client.ts";
import type { RecipeScope } from "../recipe-scope.ts";

type Request = Parameters<typeof encodeChannelRequest>[0];

/**
 * Sends the requests of channels to the leader. They travel as queries, which the client may send more
 * than once. So an error never shows that a request had no effect.
 * @internal
 */
export class ChannelPort {
  readonly client: BackendClient;
  readonly scope: RecipeScope | undefined;
  readonly clock: Clock;
  /** Unlike the client, it still takes the queued messages while the client closes. */
  readonly #backend: Backend;

  constructor(client: BackendClient, scope: RecipeScope | undefined) {
    this.scope = scope;
    this.client = client;
    this.clock = BackendClient.clockOf(client);
    this.#backend = BackendClient.backendOf(client);
  }

  async call(request: Request, options?: QueryOptions): Promise<ChannelResponse> {
    const query = asChannelPayload(encodeChannelRequest(request));
    const bytes = channelPayloadIn(await this.#backend.query(query, options));
    try {
      if (bytes !== undefined) return decodeChannelResponse(bytes);
    } catch (cause) {
      throw new EngineError("INVALID_RESPONSE", invalidResponse, { cause });
    }
    throw new EngineError("INVALID_RESPONSE", invalidResponse);
  }

  /**
   * Resolves to `link` if the leader still knows it, and otherwise to a new link.
   *
   * @throws EngineError `VERSION_MISMATCH` if the request meets a node that has no channels
   */
  async open(link: number, signal?: AbortSignal): Promise<number> {
    try {
      return (await this.call({ action: "open", link }, signal && { signal })).link;
    } catch (cause) {
      // This request is valid for every node that knows its kind.
      if (!isEngineError(cause, "INVALID_REQUEST") && !isEngineError(cause, "UNIMPLEMENTED"))
        throw cause;
      const message =
        "channels need d-engine 0.6.0 or later in the host process and in the cluster's leader; " +
        "upgrade the processes that are older";
      throw new EngineError("VERSION_MISMATCH", message, { cause });
    }
  }

  /** Resolves once the callbacks that are ready, such as consumers of messages, have run. */
  yield(): Promise<void> {
    return new Promise((resolve) => this.clock.defer(resolve));
  }
}

const invalidResponse = "cannot decode the response to the request of a channel";
