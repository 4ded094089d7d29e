import { expect, it } from "vitest";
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
