// @group processes
import { createHook } from "node:async_hooks";
import { expect, it } from "vitest";
import { connect } from "../../src/client/index.ts";
import { temporaryDirectory } from "./engine-in.ts";
import { threeEngines } from "./three-engines.ts";

const reads = 300;

/** Returns how often, per read, the frame writer defers to the next event-loop iteration. */
async function turnsAwaitedBy(read: () => Promise<unknown>): Promise<number> {
  await read();
  let immediates = 0;
  const hook = createHook({
    init: (_id, type) => {
      if (type === "Immediate" && new Error().stack?.includes("frame-writer")) immediates += 1;
    },
  }).enable();
  try {
    for (let done = 0; done < reads; done++) await read();
  } finally {
    hook.disable();
  }
  return immediates / reads;
}

it("the messages for a lone linearizable read are sent without waiting for the next event-loop iteration", async () => {
  await using cluster = await threeEngines([1, 2, 3].map(() => temporaryDirectory()));
  const follower = (await cluster.follower()).client();
  await using remote = await connect(cluster.addresses);
  await remote.put("key", "value");
  const options = { consistency: "linearizable" } as const;
  // A deferred message would add one iteration per read; pings add only a few in total.
  expect(await turnsAwaitedBy(() => remote.get("key", options))).toBeLessThan(0.5);
  expect(await turnsAwaitedBy(() => follower.get("key", options))).toBeLessThan(0.5);
});
