// @group long
import { it } from "vitest";
import { DISK_SCENARIOS } from "./every-scenario.ts";
import { whyNot } from "./machine.ts";

it.concurrent.for(DISK_SCENARIOS)(
  "a node process on a faulty disk: $group, $name",
  { timeout: 180_000 },
  async ({ needs, run }, { skip, annotate }) => {
    const reason = whyNot(needs);
    skip(reason !== undefined, reason);
    await annotate(await run());
  },
);
