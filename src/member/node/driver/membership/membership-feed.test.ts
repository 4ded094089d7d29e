import { describe, expect, it } from "vitest";
import type { MembershipConfiguration } from "../../../../raft/membership/configuration.ts";
import { VirtualClock } from "../testing/virtual-clock.ts";
import { MembershipFeed } from "./membership-feed.ts";

const configuration = (index: number) =>
  ({ logId: { index }, members: [] }) as unknown as MembershipConfiguration;

describe("MembershipFeed", () => {
  it("delivers each change once, except to listeners that subscribed later or have unsubscribed", async () => {
    const clock = new VirtualClock();
    const feed = new MembershipFeed(clock);
    const heard: string[] = [];
    const subscribe = (name: string) =>
      feed.subscribe(({ logId }) => heard.push(`${name} ${logId.index}`));
    subscribe("first");
    const leave = subscribe("leaving");
    feed.publish(configuration(3));
    subscribe("second"); // already sees configuration 3 as current
    feed.publish(configuration(4));
    leave();
    await clock.advance(0);
    expect(heard).toEqual(["first 3", "first 4", "second 4"]);
  });
});
