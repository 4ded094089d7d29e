import { expect, it, vi } from "vitest";
import { EngineError } from "../../base/errors.ts";
import { sleep } from "../../base/timing/sleep.ts";
import type { ChannelPort } from "../../client/api/channels/channel-port.ts";
import { VirtualClock } from "../../member/node/driver/testing/virtual-clock.ts";
import { type Member, Subscriber } from "./subscriber.ts";

it("ends each new subscription only after a whole attempt has timed out", async () => {
  const clock = new VirtualClock();
  const open = async () => {
    await sleep(clock, 5_000);
    throw new EngineError("CONNECTION_TIMEOUT", "the host did not respond");
  };
  const subscriber = new Subscriber({ clock, client: {}, open } as unknown as ChannelPort);
  const ended: string[] = [];
  const subscribe = (name: string) =>
    subscriber.add({ name, onEnded: () => ended.push(name) } as unknown as Member);
  subscribe("early");
  await clock.advance(4_900);
  subscribe("late");
  await clock.advance(1_000);
  expect(ended).toEqual(["early"]);
  await clock.advance(5_000);
  expect(ended).toEqual(["early", "late"]);
});

it("resolves the removals that are still to be sent when the link is lost", async () => {
  const clock = new VirtualClock();
  const change = Promise.withResolvers<{ link: number }>();
  const call = ({ action }: { action: string }) =>
    action === "change" ? change.promise : new Promise(() => undefined);
  const port = { clock, client: {}, open: async () => 1, call };
  const subscriber = new Subscriber(port as unknown as ChannelPort);
  const remove = subscriber.add({ name: "news" } as Member);
  await clock.advance(1);
  // The removal waits behind the request that adds the subscription.
  const onRemoved = vi.fn();
  void remove().then(onRemoved);
  change.resolve({ link: 0 });
  await clock.advance(1);
  expect(onRemoved).toHaveBeenCalled();
});
