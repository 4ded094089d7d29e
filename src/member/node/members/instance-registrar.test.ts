import { expect, it } from "vitest";
import { type LogIndex, nodeId, type Term } from "../../../base/ids.ts";
import { silentLogger } from "../../../base/ports/logger.ts";
import type { Entry } from "../../../raft/entry.ts";
import { LeaderTracker } from "../driver/leadership/leader-tracker.ts";
import { decodeSystemCommand } from "../driver/membership/system-command.ts";
import { InstanceRegistrar } from "./instance-registrar.ts";

const directoryOf = (id: number) => ({ nodeId: nodeId(id), instanceId: String(id).repeat(32) });

it("does not record a data directory that was last seen before its node was re-added", () => {
  const leader = new LeaderTracker();
  const proposed: unknown[] = [];
  const reconnected: number[] = [];
  const registrar = new InstanceRegistrar({
    self: { ...directoryOf(1), clusterId: "c".repeat(32), featureLevel: 1 },
    directory: { lastApplied: 0 as LogIndex, instanceOf: () => undefined },
    leader,
    isMember: () => true,
    succession: { objectionTo: () => undefined },
    reconnect: (id) => reconnected.push(id),
    propose: async (command) => proposed.push(decodeSystemCommand(command)),
    logger: silentLogger,
  });
  for (const id of [2, 3]) registrar.contact(directoryOf(id));
  const change = {
    kind: "addNode",
    nodeId: nodeId(2),
    address: "b:1",
    status: "readOnly",
  } as const;
  const entry: Entry = {
    index: 7 as LogIndex,
    term: 1 as Term,
    payload: { kind: "config", change },
  };
  registrar.logged([entry]);
  leader.update({ leaderId: nodeId(1), term: 2 as Term });
  expect(proposed).toMatchObject([directoryOf(1), directoryOf(3)]);
  expect(reconnected).toEqual([2]);
});
