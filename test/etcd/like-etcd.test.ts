// @group interop
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { Bed } from "./bed.ts";
import { comparable, plain } from "./comparable.ts";
import { EtcdProcess, hasReference } from "./etcd-process.ts";
import { oddSteps } from "./odd-requests.ts";
import { steps } from "./requests.ts";

/** Both servers get the same requests from the start, so their revisions match. */
it.runIf(hasReference)(
  "responds to random requests exactly like etcd (needs npm run etcd-reference)",
  async () => {
    const numRuns = Number(process.env.STEPS ?? 2_000);
    await using etcd = await EtcdProcess.startReference();
    const ours = await Bed.start();
    const mixed = fc.oneof({ weight: 4, arbitrary: steps }, { weight: 1, arbitrary: oddSteps });
    for (const [at, stepAt] of (await fc.sample(mixed, { numRuns })).entries()) {
      const { name, request, ask } = stepAt(BigInt(Math.max(1, ours.running.store.revision)));
      const theirs = comparable(await ask(etcd), request);
      const own = comparable(await ask(ours), request);
      const where = `step ${at}, ${name} ${JSON.stringify(plain(request)).slice(0, 4_000)}`;
      expect(own, where).toEqual(theirs);
    }
  },
);
