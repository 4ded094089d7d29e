import { beforeEach, describe, expect, it } from "vitest";
import { LOG_ORIGIN, type LogIndex, type NodeId, nodeId, type Term } from "../../../base/ids.ts";
import { VirtualClock } from "../driver/testing/virtual-clock.ts";
import { IncarnationTracker } from "./incarnation-tracker.ts";
import { encodeGreeting, type Introduction } from "./introduction.ts";
import { MemberSearch } from "./member-search.ts";

const [one, two, three] = [nodeId(1), nodeId(2), nodeId(3)];
const clusterId = "c".repeat(32);
const instance = (id: number): string => String(id).repeat(32);
const member = (id: NodeId, more: Partial<Introduction> = {}): Introduction => {
  const who = { clusterId, nodeId: id, instanceId: instance(id) };
  return { ...who, hasData: true, term: 1 as Term, ...more };
};

let clock: VirtualClock;
/** The node that responds at each address. */
let answering: Map<string, Introduction>;
let contacted: string[];
let found: string[];
let search: MemberSearch;
beforeEach(() => {
  clock = new VirtualClock();
  answering = new Map();
  contacted = [];
  found = [];
  search = new MemberSearch({
    identity: {
      nodeId: one,
      clusterId,
      instanceId: instance(1),
      bootstrap: { logId: LOG_ORIGIN, members: [], outgoingVoters: undefined },
      joinedAt: LOG_ORIGIN.index,
    },
    addresses: [{ id: two, address: "b:1" }, { id: three, address: "c:1" }, { address: "any:1" }],
    introduction: () => member(one, { address: "a:1" }),
    directory: { lastApplied: 9 as LogIndex, instanceOf: instance },
    starts: new IncarnationTracker(undefined),
    greet: async (address) => {
      contacted.push(address);
      const from = answering.get(address);
      if (from === undefined) return "no answer";
      const known = { standing: "known", reason: "", knownAs: undefined, mustJoin: false } as const;
      const body = encodeGreeting({ from, ...known, lastApplied: 9 as LogIndex });
      return { body, headers: { get: () => [] } };
    },
    onFound: (id, address) => found.push(`${id}@${address}`),
    electionTimeoutMs: 1_000,
    clock,
    random: { next: () => 0.5 },
  });
});

describe("MemberSearch", () => {
  it("finds members at their configured addresses and behind a shared DNS name", async () => {
    answering.set("b:1", member(two, { address: "public:1" }));
    answering.set("any:1", member(three, { address: "c:2" }));
    search.begin();
    search.begin();
    await clock.advance(249);
    expect(contacted).toEqual([]);
    await clock.advance(1);
    expect(contacted).toEqual(["b:1", "c:1", "any:1"]);
    expect(found).toEqual(["2@b:1", "3@c:2"]);
    search.begin();
    await clock.advance(250);
    expect(contacted).toHaveLength(6);
  });

  it.each([
    { name: "from another cluster", from: member(two, { clusterId: "d".repeat(32) }) },
    { name: "with a different data directory", from: member(two, { instanceId: instance(7) }) },
    { name: "that turns out to be itself", from: member(one) },
  ])("ignores a node $name", async ({ from }) => {
    answering.set("b:1", from);
    search.begin();
    await clock.advance(1_000);
    expect(contacted).toContain("b:1");
    expect(found).toEqual([]);
  });

  it("contacts only new addresses at startup, and retries those that do not respond", async () => {
    answering.set("any:1", member(three));
    void search.greetNew([{ id: two, address: "B:1", status: "active" }]);
    await clock.advance(1_000);
    expect(contacted).toEqual(["c:1", "any:1", "c:1", "c:1", "c:1", "c:1"]);
    answering.set("c:1", member(three));
    await clock.advance(250);
    expect(found.at(-1)).toBe("3@c:1");
    await clock.advance(10_000);
    expect(contacted).toHaveLength(7);
  });

  it("finds members that have swapped addresses at startup", async () => {
    answering.set("b:1", member(two)).set("c:1", member(three));
    void search.greetNew([
      { id: two, address: "c:1", status: "active" },
      { id: three, address: "b:1", status: "active" },
    ]);
    await clock.advance(1);
    expect(found).toEqual(["2@b:1", "3@c:1"]);
  });

  it("searches for five election timeouts at startup, and stops on close", async () => {
    const known = [{ id: two, address: "b:1", status: "active" as const }];
    void search.greetNew(known);
    await clock.advance(60_000);
    expect(contacted).toHaveLength(2 * 21);
    void search.greetNew(known);
    search.close();
    await clock.advance(60_000);
    expect(contacted).toHaveLength(2 * 22);
  });
});
