import { describe, expect, it } from "vitest";
import { MapNode, sharedState } from "../../../../../test/server/map-node.ts";
import { client, create, toBinary } from "../../../../wire/proto/index.ts";
import { startHub } from "../../watch/testing/watched.ts";
import { STREAM_DEFAULTS } from "../limits.ts";
import { StreamTurns } from "../stream-turns.ts";
import { RecordedCall } from "../testing/recorded-call.ts";
import { UnreadAnswers } from "../unread-answers.ts";
import { contractWatch } from "./contract-watch.ts";
import { WatchQuota } from "./watch-quota.ts";

describe("contractWatch", () => {
  it("returns an ended watch's slot to the connection's quota", () => {
    const { watch } = serve();
    const first = watch();
    expect(watch().told).toEqual([
      expect.stringContaining("1 watches are open on this connection"),
    ]);
    first.over();
    expect(watch().isOver).toBe(false);
  });

  it("encodes the messages for a large revision only as fast as the client reads them", async () => {
    const { clock, log, watch } = serve();
    const call = watch();
    log.change(...Array.from({ length: 5_000 }, (_, at) => [`k${at}`, "v"] as const));
    await clock.turn();
    expect(call.told.length).toBeGreaterThan(100);
    expect(call.told.length).toBeLessThan(1_000);
    const steps: number[] = [];
    for (let before = 0; call.taken.length > 0; before = call.told.length) {
      steps.push(call.told.length - before);
      for (const taken of call.taken.splice(0)) taken();
      await clock.turn();
    }
    expect(call.told).toHaveLength(5_000);
    expect(Math.max(...steps)).toBeLessThan(1_000);
  });
});

function serve() {
  const { clock, log, hub } = startHub();
  const node = new MapNode(1, sharedState(["a:1"]));
  node.hub = hub;
  const quota = new WatchQuota({ watchesPerConnectionMax: 1, metrics: { watchesRefused: 0 } });
  const answers = new UnreadAnswers({ clock, bytesMax: 1_000_000 });
  const turns = new StreamTurns(clock);
  const setup = { node, clock, limits: STREAM_DEFAULTS, quota, answers, turns };
  const contract = contractWatch(setup);
  const request = create(client.WatchRequestSchema, { key: Buffer.from("k"), prefix: true });
  const watch = (): RecordedCall => {
    const call = new RecordedCall();
    call.begin(contract);
    call.received(toBinary(client.WatchRequestSchema, request));
    return call;
  };
  return { clock, log, watch };
}
