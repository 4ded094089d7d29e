import type { ChannelPort } from "@d-engine/client/internal";
import { EngineError, sleep } from "@d-engine/core";
import { expect, it } from "vitest";
import { VirtualClock } from "../../../node/src/driver/testing/virtual-clock.js";
import { type Member, Subscriber } from "./subscriber.js";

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
