import { beforeEach, describe, expect, it } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import type { NodeId } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { ChangeOptions, NewMember, ReplaceOptions } from "../../api/admin/cluster-admin.ts";
import type { MemberInfo } from "../../api/client-types.ts";
import { type ReplacingAdmin, replaceMember } from "./replace-member.ts";

const member = (id: number, status: MemberInfo["status"] = "active") =>
  ({ id: id as NodeId, address: `node-${id}:1`, status }) as MemberInfo;

let members: MemberInfo[];
let version: number;
let done: string[];
/** One for each status call. `undefined` means that the node has stepped down. */
let silences: (number | undefined)[];
let refusals: Record<string, EngineError>;

function change(name: string, options: ChangeOptions | undefined): { version: number } {
  const refusal = refusals[name];
  if (refusal !== undefined) throw refusal;
  if (options?.version !== version)
    throw new EngineError("VERSION_CONFLICT", "the version has changed");
  done.push(name);
  version += 1;
  if (name.startsWith("remove")) members = members.filter(({ id }) => !name.endsWith(`${id}`));
  return { version };
}

const clock = {
  nowMs: () => 0,
  setTimer: (_delayMs: number, run: () => void) => {
    setImmediate(run);
    return { cancel: () => undefined };
  },
} as unknown as Clock;

const admin = {
  clock,
  members: async () => ({ version, leaderId: 1 as NodeId, members }),
  leaderStatus: async () => {
    const silentMs = silences.shift();
    if (silentMs === undefined) return { nodeId: 1, role: "follower", peers: [] } as never;
    return { nodeId: 1, role: "leader", peers: [{ id: 2, matchIndex: 0, silentMs }] } as never;
  },
  addMember: async ({ id, address, status }: NewMember, options?: ChangeOptions) =>
    change(`add ${id} ${address} ${status}`, options),
  removeMember: async (id: number | readonly number[], options?: ChangeOptions) =>
    change(`remove ${id}`, options),
} as ReplacingAdmin;

const replace = (id: number, options: ReplaceOptions = {}) =>
  replaceMember(admin, id, { timeoutMs: 1_000, ...options });

beforeEach(() => {
  members = [member(1), member(2), member(3)];
  version = 5;
  done = [];
  silences = [2_000];
  refusals = {};
});

describe("replaceMember", () => {
  it("removes an unresponsive member and adds it back at the same address", async () => {
    expect(await replace(2)).toEqual({ version: 7 });
    expect(done).toEqual(["remove 2", "add 2 node-2:1 promotable"]);
  });

  it("keeps a read-only member read-only", async () => {
    members[1] = member(2, "readOnly");
    await replace(2);
    expect(done.at(-1)).toBe("add 2 node-2:1 readOnly");
  });

  it("waits for a recently stopped member but refuses to replace a running one", async () => {
    silences = [10, 2_010];
    await replace(2);
    expect(done).toHaveLength(2);
    members.push(member(2));
    silences = [10, 20];
    await expect(replace(2)).rejects.toThrow(/node 2 is running.*--force/);
    await expect(replace(1, { force: false })).rejects.toThrow(/node 1 is running/);
    expect(done).toHaveLength(2);
    await replace(2, { force: true });
    expect(done).toHaveLength(4);
  });

  it("keeps a running member if the leader steps down during the check", async () => {
    silences = [10, undefined];
    await expect(replace(2)).rejects.toMatchObject({ code: "NOT_LEADER", outcome: "rejected" });
    expect(done).toEqual([]);
  });

  it("can be retried after failing between the removal and the addition", async () => {
    refusals["add 2 node-2:1 promotable"] = new EngineError("CLUSTER_UNAVAILABLE", "no leader");
    await expect(replace(2)).rejects.toMatchObject({
      code: "OUTCOME_UNKNOWN",
      message: expect.stringContaining('"d-engine member replace 2 node-2:1"'),
    });
    refusals = {};
    await expect(replace(2)).rejects.toThrow("d-engine member replace 2 HOST:PORT");
    await replace(2, { address: "node-2:1" });
    expect(done).toEqual(["remove 2", "add 2 node-2:1 promotable"]);
  });

  it("waits for the leader's own membership change before adding the member back", async () => {
    const add = "add 2 node-2:1 promotable";
    refusals[add] = new EngineError("CHANGE_IN_PROGRESS", "a learner is being promoted");
    const replaced = replace(2);
    await expect.poll(() => done).toEqual(["remove 2"]);
    refusals = {};
    await replaced;
    expect(done).toEqual(["remove 2", add]);
  });

  it("changes nothing if the membership changed concurrently", async () => {
    refusals["remove 2"] = new EngineError("VERSION_CONFLICT", "others");
    await expect(replace(2)).rejects.toMatchObject({ code: "VERSION_CONFLICT" });
    expect(done).toEqual([]);
  });
});
