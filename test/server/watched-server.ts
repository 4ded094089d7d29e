import { EventLog } from "../../src/member/node/watch/testing/event-log.ts";
import { WATCH_DEFAULTS, type WatchBounds } from "../../src/member/node/watch/watch-bounds.ts";
import { WatchHub } from "../../src/member/node/watch/watch-hub.ts";
import type { GrpcServerOptions } from "../../src/member/server/services/grpc-server.ts";
import { nodeClock } from "../../src/store/storage/node/node-clock.ts";
import { startTestServer, type TestServer } from "./test-server.ts";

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
