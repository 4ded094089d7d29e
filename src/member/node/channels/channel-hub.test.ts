import { expect, it } from "vitest";
import { Cancellation } from "../../../base/timing/cancellation.ts";
import {
  decodeChannelRequest,
  decodeChannelResponse,
  encodeChannelRequest,
  encodeChannelResponse,
} from "../../../wire/codec/channel.ts";
import { VirtualClock } from "../driver/testing/virtual-clock.ts";
import { ChannelHub } from "./channel-hub.ts";

function start(limits = {}) {
  const clock = new VirtualClock();
  const hub = new ChannelHub({ clock, random: () => 0.5, limits });
  const send = async (request, { access, signal } = {}) => {
    const decoded = decodeChannelRequest(encodeChannelRequest(request));
    return decodeChannelResponse(
      encodeChannelResponse(await hub.serve(decoded, () => access, signal)),
    );
  };
  const open = async (...names: string[]) => {
    const { link } = await send({ action: "open", link: 0 });
    const subscribe = names.map((name, id) => ({ id, name, isPrefix: false }));
    await send({ action: "change", link, sequence: 1, subscribe });
    let requests = 0;
    return {
      link,
      /** `count` leaves out the events for `names`. */
      receive: (count, options?) =>
        send({ action: "receive", link, sequence: names.length + count, waitMs: 1_000 }, options),
      publish(name, bytes = 1, sequence = ++requests) {
        const value = new Uint8Array(bytes);
        const messages = [{ name, value, isJson: false, publisher: 1, sequence, isRepeat: false }];
        return send({ action: "publish", link, sequence, messages });
      },
    };
  };
  return { clock, hub, send, open };
}

const sequencesOf = ({ events }) => events.map(({ message }) => message.sequence);

it("delivers a repeated request once, and a late one never", async () => {
  const { open } = start();
  const [publisher, subscriber] = [await open(), await open("a")];
  expect((await publisher.publish("a", 1, 2)).reached).toEqual([1]);
  expect((await publisher.publish("a", 1, 2)).reached).toEqual([1]);
  await publisher.publish("a", 1, 1);
  expect(sequencesOf(await subscriber.receive(0))).toEqual([2]);
});

it("keeps events until a later receive acknowledges them", async () => {
  const { hub, open } = start();
  const [publisher, subscriber] = [await open(), await open("a", "a")];
  expect((await publisher.publish("a")).reached).toEqual([2]);
  expect(sequencesOf(await subscriber.receive(0))).toEqual([1]);
  await publisher.publish("a");
  expect(sequencesOf(await subscriber.receive(0))).toEqual([1, 2]);
  const waiting = subscriber.receive(2);
  expect(hub.metrics().bufferedBytes).toBe(0);
  expect(sequencesOf(await subscriber.receive(0))).toEqual([]);
  await publisher.publish("a");
  expect(sequencesOf(await waiting)).toEqual([3]);
});

it("ignores a change that arrives after a later one", async () => {
  const { hub, send, open } = start();
  const { link } = await open("a");
  await send({ action: "change", link, sequence: 2, unsubscribe: [0] });
  const subscribe = [{ id: 0, name: "a", isPrefix: false }];
  await send({ action: "change", link, sequence: 1, subscribe });
  expect(hub.metrics().subscriptions).toBe(0);
});

it("drops only the link whose buffer is full", async () => {
  const { hub, open } = start({ linkBytesMax: 25_000 });
  const [publisher, slow, fast] = [await open(), await open("a"), await open("a")];
  for (const count of [0, 1, 2]) {
    const waiting = fast.receive(count);
    await publisher.publish("a", 10_000);
    expect(sequencesOf(await waiting)).toEqual([count + 1]);
  }
  expect((await slow.receive(0)).link).toBe(0);
  expect(hub.metrics()).toMatchObject({ links: 2, subscriptions: 1, overflows: 1, messages: 3 });
});

it("counts a shared message once, and drops the fullest link at the total limit", async () => {
  const { hub, open } = start({ allLinksBytesMax: 35_000 });
  const [publisher, small, other, large] = [
    await open(),
    await open("a"),
    await open("a"),
    await open("b"),
  ];
  await publisher.publish("a", 10_000);
  await publisher.publish("b", 20_000);
  expect(hub.metrics().overflows).toBe(0);
  await publisher.publish("b", 10_000);
  const links = await Promise.all([small, other, large].map((one) => one.receive(0)));
  expect(links.map(({ link }) => link)).toEqual([small.link, other.link, 0]);
});

it("refuses links and subscriptions beyond their limits", async () => {
  const { hub, open } = start({ linksMax: 1, subscriptionsMax: 1 });
  const { events } = await (await open("a", "b")).receive(-2);
  expect(events.map(({ kind }) => kind)).toEqual(["subscribed", "full"]);
  await expect(open()).rejects.toMatchObject({ code: "RATE_LIMITED" });
  expect(hub.metrics()).toMatchObject({ links: 1, subscriptions: 1, refusals: 2 });
});

it("drops a link a minute after its last request, and five seconds after a canceled receive", async () => {
  const { clock, hub, open } = start();
  const [waiter, leaver] = [await open("a"), await open("a")];
  const signal = new Cancellation();
  const responses = Promise.all([waiter.receive(0), leaver.receive(0, { signal })]);
  signal.cancel(undefined);
  const linksAfter = async (ms) => {
    await clock.advance(ms);
    return hub.metrics().links;
  };
  expect([await linksAfter(4_999), await linksAfter(1)]).toEqual([2, 1]);
  expect((await responses).map(sequencesOf)).toEqual([[], []]);
  expect([await linksAfter(55_999), await linksAfter(1)]).toEqual([1, 0]);
});

it("hides a link from other users", async () => {
  const { open } = start();
  const subscriber = await open("a");
  expect((await subscriber.receive(-1, { access: { name: "eve" } })).link).toBe(0);
});
