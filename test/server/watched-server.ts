import { nodeClock } from "@d-engine/storage";
import { EventLog } from "../../node/src/watch/testing/event-log.js";
import { WATCH_DEFAULTS, type WatchBounds } from "../../node/src/watch/watch-bounds.js";
import { WatchHub } from "../../node/src/watch/watch-hub.js";
import type { GrpcServerOptions } from "../src/services/grpc-server.js";
import { startTestServer, type TestServer } from "./test-server.js";

export interface WatchedServer extends TestServer {
  readonly log: EventLog;
  readonly hub: WatchHub;
}

/** Starts a test server whose node serves watches from a plain event log. */
export async function startWatchedServer(
  options: Partial<WatchBounds> = {},
  server: Partial<GrpcServerOptions> = {},
): Promise<WatchedServer> {
  const log = new EventLog();
  const hub = new WatchHub({
    source: log,
    clock: nodeClock,
    options: { ...WATCH_DEFAULTS, ...options },
    keyBytesMax: 4_096,
  });
  const test = await startTestServer(server);
  test.node.hub = hub;
  return Object.assign(test, { log, hub });
}
