import { expect, it } from "vitest";
import { Bed } from "../../../test/etcd/bed.ts";
import { KV, Watch, type WatchResponse } from "../../wire/proto/etcd.ts";

it.each([-5n, 2n ** 62n + 1n])("keeps the watch ID %s in every response", async (watchId) => {
  const bed = await Bed.start();
  const key = Buffer.from("k");
  const responses: WatchResponse[] = [];
  const stream = bed.open(Watch.method.watch, (response) => responses.push(response));
  const received = (count: number) =>
    bed.running.clock.advanceUntil(() => responses.length === count);
  stream.send({ requestUnion: { case: "createRequest", value: { key, watchId } } });
  await received(1);
  await bed.ask(KV.method.put, { key });
  await received(2);
  stream.send({ requestUnion: { case: "cancelRequest", value: { watchId } } });
  await received(3);
  expect(responses.map((response) => response.watchId)).toEqual([watchId, watchId, watchId]);
});
