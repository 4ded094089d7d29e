import { expect, it } from "vitest";
import { Forest } from "../pages/forest.ts";
import { ENDED_ALIASES_MAX } from "./bounds.ts";
import { LeaseAliases } from "./lease-aliases.ts";

it("keeps only the most recent aliases of ended leases", () => {
  const aliases = new LeaseAliases(new Forest().trees.aliases);
  for (let id = 1; id <= ENDED_ALIASES_MAX + 1; id++) {
    aliases.add(BigInt(-id), id);
    aliases.end({ revision: 7, id, alias: BigInt(-id) });
  }
  expect([aliases.endedAlias(1), aliases.endedAlias(2)]).toEqual([undefined, -2n]);
  expect([...aliases.view()()]).toHaveLength(ENDED_ALIASES_MAX);
});
