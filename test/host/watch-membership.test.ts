// @group processes
import { expect, it } from "vitest";
import { nodeId } from "../../src/base/ids.ts";
import { connect, type MembershipSnapshot } from "../../src/client/index.ts";
import { readyEngine } from "./engine-in.ts";

it("watchMembership yields the same values for embedded and remote clients", async () => {
  const engine = await readyEngine({ listen: "127.0.0.1:0" });
  await using client = await connect([engine.address ?? ""]);
  const local = engine.client();
  const watches = [
    engine.watchMembership(),
    local.watchMembership(),
    client.watchMembership({ timeoutMs: 500 }),
  ];
  const taken = () => Promise.all(watches.map(async (watch) => (await watch.next()).value));
  const all = (snapshot: Partial<MembershipSnapshot>) =>
    watches.map(() => expect.objectContaining(snapshot));
  expect(await taken()).toEqual(all({ members: [1].map(nodeId), learners: [] }));
  const next = taken();
  const learner = { kind: "addNode", nodeId: nodeId(2), address: "127.0.0.1:1" } as const;
  const { membership } = engine.localNode;
  const { logId } = await membership.change({ ...learner, status: "readOnly" });
  expect(await next).toEqual(all({ learners: [nodeId(2)], committedIndex: logId.index }));

  const ends = Promise.allSettled(watches.map((watch) => watch.next()));
  await engine.close();
  expect(await ends).toEqual([
    { status: "fulfilled", value: { done: true, value: undefined } },
    { status: "fulfilled", value: { done: true, value: undefined } },
    { status: "rejected", reason: expect.objectContaining({ code: "CLUSTER_UNAVAILABLE" }) },
  ]);
});

it("watchMembership ends when its client closes or its signal aborts", async () => {
  const engine = await readyEngine({ listen: "127.0.0.1:0" });
  for (const client of [engine.client(), await connect([engine.address ?? ""])]) {
    const abort = new AbortController();
    const aborted = client.watchMembership({ signal: abort.signal });
    const closed = client.watchMembership();
    await Promise.all([aborted.next(), closed.next()]);
    const ends = Promise.allSettled([aborted.next(), closed.next()]);
    abort.abort(new Error("enough"));
    await client.close();
    expect(await ends).toMatchObject([
      { status: "rejected", reason: { message: "enough" } },
      { status: "fulfilled", value: { done: true } },
    ]);
    expect(() => client.watchMembership()).toThrow(/closed/);
  }
});
