import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { isEngineError } from "../../src/base/errors.ts";
import type { LogId, NodeId } from "../../src/base/ids.ts";
import type { Member, MembershipConfiguration } from "../../src/raft/membership/configuration.ts";
import { CodecError } from "../../src/wire/codec/codec-error.ts";
import {
  decodeConfigurationRecord,
  encodeConfigurationRecord,
} from "../../src/wire/codec/configuration-record.ts";
import { create, fromBinary, systemSnapshot, toBinary } from "../../src/wire/proto/index.ts";
import * as arbitrary from "./arbitraries.ts";
import { statusNumbers } from "./generated.ts";
import { damaged, wildBytes } from "./wild-bytes.ts";

const ascending = { selector: (id: NodeId) => id, minLength: 1, maxLength: 9 };
const sortedIds = fc
  .uniqueArray(arbitrary.nodeId, ascending)
  .map((ids) => [...ids].sort((a, b) => a - b));
const memberFields = fc.record({
  address: arbitrary.text.map((text) => text.replace(/^\ufeff/, "")),
  status: fc.constantFrom("promotable" as const, "readOnly" as const, "active" as const),
});

const simple: fc.Arbitrary<MembershipConfiguration> = fc.record({
  logId: fc.record({ term: arbitrary.uint64, index: arbitrary.uint64 }) as fc.Arbitrary<LogId>,
  members: sortedIds.chain((ids) =>
    fc.tuple(...ids.map((id) => memberFields.map((fields) => ({ id, ...fields })))),
  ),
  outgoingVoters: fc.constant(undefined),
});
/** A joint configuration in which some outgoing voters are leaving. */
const joint: fc.Arbitrary<MembershipConfiguration> = simple.chain((configuration) =>
  sortedIds.chain((outgoingVoters) =>
    fc
      .subarray(outgoingVoters, { minLength: 1 })
      .chain((gone) =>
        fc
          .tuple(...gone.map((id) => memberFields.map((fields) => ({ id, ...fields }))))
          .map((leaving) => ({ ...configuration, outgoingVoters, leaving })),
      ),
  ),
);
const configurations = fc.oneof(simple, joint);

function generated(configuration: MembershipConfiguration): Uint8Array {
  const { logId, members, outgoingVoters, leaving = [] } = configuration;
  const wire = ({ id, address, status }: Member) => {
    return { nodeId: id, address, status: statusNumbers[status] };
  };
  const message = create(systemSnapshot.ConfigurationSchema, {
    logId: { term: BigInt(logId.term), index: BigInt(logId.index) },
    members: members.map(wire),
    outgoingVoters: [...(outgoingVoters ?? [])],
    leaving: leaving.map(wire),
  });
  return toBinary(systemSnapshot.ConfigurationSchema, message);
}

function thrownBy(call: () => unknown): unknown {
  try {
    call();
  } catch (error) {
    return error;
  }
  return undefined;
}

const one: MembershipConfiguration = {
  logId: { term: 1, index: 5 } as LogId,
  members: [
    { id: 1 as NodeId, address: "a:1", status: "active" },
    { id: 2 as NodeId, address: "b:2", status: "promotable" },
  ],
  outgoingVoters: undefined,
};

describe("the snapshot configuration record codec", () => {
  it("matches the generated encoder and round-trips", async () => {
    await fc.assert(
      fc.property(configurations, (configuration) => {
        const bytes = encodeConfigurationRecord(configuration);
        expect(bytes).toEqual(generated(configuration));
        expect(decodeConfigurationRecord(bytes)).toEqual(configuration);
      }),
    );
  });

  it.each([
    { name: "an empty member list", broken: { ...one, members: [] } },
    { name: "unsorted members", broken: { ...one, members: [...one.members].reverse() } },
    { name: "a duplicate member", broken: { ...one, members: [one.members[0]!, one.members[0]!] } },
    {
      name: "a joint configuration without outgoing voters",
      broken: { ...one, outgoingVoters: [] },
    },
    { name: "unsorted outgoing voters", broken: { ...one, outgoingVoters: [2, 1] as NodeId[] } },
    {
      name: "leaving members outside a joint configuration",
      broken: { ...one, leaving: one.members },
    },
    {
      name: "a leaving member that is not an outgoing voter",
      broken: { ...one, outgoingVoters: [1, 3] as NodeId[], leaving: one.members },
    },
    { name: "node 0", broken: { ...one, members: [{ ...one.members[0]!, id: 0 as NodeId }] } },
  ])("rejects $name when encoding and decoding", ({ name, broken }) => {
    expect(() => encodeConfigurationRecord(broken)).toThrow(CodecError);
    // On the wire, an empty list of outgoing voters is the same as an absent one.
    if (name === "a joint configuration without outgoing voters") return;
    expect(() => decodeConfigurationRecord(generated(broken))).toThrow(CodecError);
  });

  it("rejects a member without a status", () => {
    expect(() => decodeConfigurationRecord(Uint8Array.of(0x12, 2, 0x08, 1))).toThrow(CodecError);
  });

  it.each([
    { name: "a field", bytes: [0x28, 1] },
    { name: "a member's field", bytes: [0x12, 6, 0x08, 1, 0x18, 3, 0x20, 1] },
    { name: "a status", bytes: [0x12, 4, 0x08, 1, 0x18, 9] },
  ])("rejects $name from a newer version with VERSION_MISMATCH", ({ bytes }) => {
    const error = thrownBy(() => decodeConfigurationRecord(Uint8Array.from(bytes)));
    expect(isEngineError(error, "VERSION_MISMATCH"), String(error)).toBe(true);
  });

  it("decodes or cleanly rejects arbitrary bytes", async () => {
    const inputs = fc.oneof(
      wildBytes(systemSnapshot.ConfigurationSchema),
      damaged(configurations.map(encodeConfigurationRecord)),
    );
    await fc.assert(
      fc.property(inputs, (bytes) => {
        const error = thrownBy(() => {
          const configuration = decodeConfigurationRecord(bytes);
          const message = fromBinary(systemSnapshot.ConfigurationSchema, bytes);
          const ids = configuration.members.map(({ id }) => id);
          expect(ids).toEqual(message.members.map(({ nodeId }) => nodeId));
          expect(configuration.outgoingVoters ?? []).toEqual(message.outgoingVoters);
        });
        const isRefusal = error instanceof CodecError || isEngineError(error, "VERSION_MISMATCH");
        if (error !== undefined && !isRefusal) throw error;
      }),
      { numRuns: 3000 },
    );
  });
});
