import { expect, it } from "vitest";
import { EngineError } from "../../base/errors.ts";
import type { ClusterAdmin, VerifiedMember } from "../../client/index.ts";
import type { CliIo } from "../cli-io.ts";
import type { RemoteOptions } from "../remote-options.ts";
import { withOtherClusters } from "./verify.ts";

it("verify keeps its result and warns if it cannot look up cluster ids", async () => {
  const members = [{ id: 3, missing: "unreachable" }] as unknown as VerifiedMember[];
  const fail = () => Promise.reject(new EngineError("CLUSTER_UNAVAILABLE", "no node responds"));
  const admin = { status: fail, members: fail } as unknown as ClusterAdmin;
  const lines: string[] = [];
  const io = { err: (line: string) => void lines.push(line) } as CliIo;

  expect(await withOtherClusters(members, admin, {} as RemoteOptions, io)).toEqual(members);
  expect(lines).toEqual([expect.stringMatching(/^warning: .* another cluster: no node responds/)]);
});
