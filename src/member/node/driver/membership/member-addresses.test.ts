import { expect, it } from "vitest";
import { LOG_ORIGIN, nodeId } from "../../../../base/ids.ts";
import type { MembershipConfiguration } from "../../../../raft/membership/configuration.ts";
import { MemberAddresses } from "./member-addresses.ts";

const configuration: MembershipConfiguration = {
  logId: LOG_ORIGIN,
  members: [1, 2].map((id) => ({ id: nodeId(id), address: `old:${id}`, status: "active" })),
  outgoingVoters: [1, 2, 3].map(nodeId),
  leaving: [{ id: nodeId(3), address: "old:3", status: "active" }],
};

const recordsOf = (places: Record<number, { address: string; zone: string }>) => ({
  placeOf: (id: number) => places[id],
  onPlaced: undefined,
});

it("shows current and leaving members with their latest addresses and zones", () => {
  const places = new MemberAddresses(
    recordsOf({ 1: { address: "new:1", zone: "a" }, 3: { address: "new:3", zone: "" } }),
  );
  const { members, leaving, outgoingVoters } = places.shown(configuration);
  expect(members).toEqual([
    { id: 1, address: "new:1", status: "active", zone: "a" },
    { id: 2, address: "old:2", status: "active" },
  ]);
  expect(leaving).toEqual([{ id: 3, address: "new:3", status: "active" }]);
  expect(outgoingVoters).toEqual([1, 2, 3]);
});

it("returns the same configuration object if no member has changed address", () => {
  expect(new MemberAddresses(recordsOf({})).shown(configuration)).toBe(configuration);
  expect(new MemberAddresses(undefined).shown(configuration)).toBe(configuration);
});

it("reports a new address to clients once it is known to be reachable, even before it is in the log", () => {
  const said = { 1: { address: "newer:1", zone: "" }, 2: { address: "unreached:2", zone: "" } };
  const places = new MemberAddresses(recordsOf({ 1: { address: "new:1", zone: "" } }), {
    announced: (id) => (said as Record<number, { address: string; zone: string }>)[id],
    isReachedAt: (_, address) => address !== "unreached:2",
  });
  const addresses = (shown: MembershipConfiguration) =>
    shown.members.map((member) => member.address);
  expect(addresses(places.shown(configuration))).toEqual(["newer:1", "old:2"]);
  expect(addresses(places.recorded(configuration))).toEqual(["new:1", "old:2"]);
});
