import { expect, it, onTestFinished } from "vitest";
import { EngineError } from "../base/errors.ts";
import { backendOver } from "../client/api/kv/backend.ts";
import { PrimaryClient } from "../client/api/sessions/primary-client.ts";
import { channel } from "../coordination/index.ts";
import { decodeChannelRequest } from "../wire/codec/channel.ts";
import { EmbeddedEngine } from "./embedded-engine.ts";

/** A client whose requests pass through `route.handle`, and a healthy one of the same engine. */
async function start() {
  const engine = await EmbeddedEngine.startInMemory();
  const backend = backendOver(engine.client());
  const route = { handle: (_action, send) => send() };
  const query = async (given, options) =>
    route.handle(decodeChannelRequest(given.bytes).action, () => backend.query(given, options));
  const client = new PrimaryClient({ ...backend, query });
  onTestFinished(async () => {
    await client.close();
    await engine.close();
  });
  const loseLinks = () => engine.localNode.channels.hub.clear();
  return { route, loseLinks, faulty: channel(client, "n"), healthy: channel(engine.client(), "n") };
}

const next = async (events) => (await events.next()).value;
const message = (value) => ({ kind: "message", value });
const missed = { kind: "missed" };
const fail = (code) => () => Promise.reject(new EngineError(code, "injected"));

it.each([true, false])(
  "delivers a message once on a new link (old one got it: %s)",
  async (got) => {
    const { route, loseLinks, faulty, healthy } = await start();
    const events = await healthy.subscribe();
    await faulty.publish(1);
    expect(await next(events)).toEqual(message(1));
    const heard = [];
    route.handle = async (_action, send) => {
      route.handle = (_action, send) => send();
      if (got) await send().then(async () => heard.push(await next(events)));
      loseLinks();
      heard.push(await next(events));
      return await send();
    };
    await faulty.publish(2);
    await faulty.publish(3);
    while (heard.length < 3) heard.push(await next(events));
    expect(heard).toEqual([...(got ? [message(2), missed] : [missed, message(2)]), message(3)]);
  },
);

it("reports a message that was sent as unknown, and the next ones as refused", async () => {
  const { route, faulty } = await start();
  await faulty.publish(1);
  route.handle = fail("CLUSTER_UNAVAILABLE");
  await expect(faulty.publish(2)).rejects.toMatchObject({ code: "OUTCOME_UNKNOWN" });
  const refusal = { code: "CLUSTER_UNAVAILABLE", outcome: "rejected" };
  await expect(faulty.publish(3)).rejects.toMatchObject(refusal);
  await expect(faulty.subscribe()).rejects.toMatchObject(refusal);
});

it("keeps trying for a caller that has set a timeout", async () => {
  const { route, faulty } = await start();
  let failures = 2;
  route.handle = (_action, send) => (failures-- > 0 ? fail("CLUSTER_UNAVAILABLE")() : send());
  const options = { timeoutMs: 60_000 };
  const events = await faulty.subscribe(options);
  failures = 2;
  route.handle = (action, send) =>
    action === "open" && failures-- > 0 ? fail("CLUSTER_UNAVAILABLE")() : send();
  await faulty.publish(1, options);
  expect(await next(events)).toEqual(message(1));
});

it("keeps a subscription when another node fails for good", async () => {
  const { route, loseLinks, faulty } = await start();
  const events = await faulty.subscribe();
  let failures = 3;
  route.handle = (_action, send) => (failures-- > 0 ? fail("DATA_CORRUPTION")() : send());
  loseLinks();
  expect(await next(events)).toEqual(missed);
});
