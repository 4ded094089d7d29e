import { it } from "vitest";
import { DISK_SCENARIOS } from "./every-scenario.js";
import { whyNot } from "./machine.js";

it.concurrent.for(DISK_SCENARIOS)(
  "a node process on a faulty disk: $group, $name",
  { timeout: 180_000 },
  async ({ needs, run }, { skip, annotate }) => {
    const reason = whyNot(needs);
    skip(reason !== undefined, reason);
    await annotate(await run());
  },
);
