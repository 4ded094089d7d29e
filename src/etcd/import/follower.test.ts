import { expect, it } from "vitest";
import { EngineError } from "../../base/errors.ts";
import { VirtualClock } from "../../member/node/driver/testing/virtual-clock.ts";
import { clusterNumber } from "../wire/header.ts";
import type { EtcdClient } from "./etcd-client.ts";
import { Follower } from "./follower.ts";
import type { RevisionFeed } from "./revision-feed.ts";

const copied = { clusterId: "0123456789abcdef", revision: 7 };

/** A fake server with no leases and no revisions newer than the copy. */
function fakeServer(isUp: () => boolean): EtcdClient {
  const answer = async <Result>(result: Result): Promise<Result> => {
    if (!isUp()) throw new EngineError("CLUSTER_UNAVAILABLE", "server is down");
    return result;
  };
  return {
    revision: () => answer(copied.revision),
    clusterId: () => answer(clusterNumber(copied.clusterId)),
    ask: () => answer({ leases: [] }),
  } as unknown as EtcdClient;
}

it.each([
  { name: "finishes if the node was started", isStarted: true, end: { revision: 7, missing: 0 } },
  { name: "gives up if the node is still missing", isStarted: false, end: undefined },
])("makes one last attempt when stopped between retries, and $name", async (given) => {
  const clock = new VirtualClock();
  const stop = new AbortController();
  let isUp = false;
  const follower = new Follower({
    source: fakeServer(() => true),
    target: fakeServer(() => isUp),
    openSession: () => Promise.reject(new Error("there is nothing to write")),
    clock,
    copy: { ...copied, feed: { close: () => undefined } as RevisionFeed },
    onProgress: () => undefined,
  });
  const ends: unknown[] = [];
  void follower.run(stop.signal).then((end) => ends.push(end));
  await clock.advance(300);
  expect(ends).toEqual([]);
  isUp = given.isStarted;
  stop.abort();
  await clock.advance(1_000);
  expect(ends).toEqual([given.end]);
});
