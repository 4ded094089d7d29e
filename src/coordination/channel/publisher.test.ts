import { expect, it } from "vitest";
import { EngineError } from "../../base/errors.ts";
import type { ChannelPort } from "../../client/api/channels/channel-port.ts";
import { VirtualClock } from "../../member/node/driver/testing/virtual-clock.ts";
import { Publisher } from "./publisher.ts";

it("does not refuse a message for a timeout that began before it was published", async () => {
  const clock = new VirtualClock();
  const stalled = Promise.withResolvers<number>();
  const opens = [stalled.promise, Promise.resolve(1)];
  const publisher = new Publisher({
    clock,
    client: { isClosed: false, closeAfter: () => undefined },
    open: () => opens.shift(),
    call: async ({ messages }) => ({ link: 1, reached: messages.map(() => 2), denied: [] }),
  } as unknown as ChannelPort);
  const publish = () => publisher.publish("chat", new Uint8Array(1), false);
  const early = publish();
  await clock.advance(5_000);
  const results = Promise.allSettled([early, publish()]);
  stalled.reject(new EngineError("CONNECTION_TIMEOUT", "the host did not respond"));
  await clock.advance(1_000);
  expect(await results).toMatchObject([{ reason: { code: "CONNECTION_TIMEOUT" } }, { value: 2 }]);
});
