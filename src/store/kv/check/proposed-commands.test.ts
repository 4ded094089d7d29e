import { describe, expect, it } from "vitest";
import { applyNext, bytes, cas, del } from "../../../../test/kv/commands.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../../wire/codec/write-marks.ts";
import { KvStateMachine } from "../kv-state-machine.ts";
import { ProposedCommands } from "./proposed-commands.ts";

describe("ProposedCommands", () => {
  const command = { kind: "delete", key: bytes("k") } as const;

  it("gives a leader the outcomes and the state of a follower that decodes the log", () => {
    const step = { kind: "put", key: bytes("t"), value: bytes("v"), ttlMs: 0 } as const;
    const txn = encodeKvWrite(new Slab(), {
      kind: "txn",
      compares: [],
      success: [step],
      failure: [],
    });
    const log = [cas("k", undefined, "1"), txn, del("k"), txn, cas("t", "v", "w")];
    const [leader, follower] = [new KvStateMachine(), new KvStateMachine()];
    for (const proposal of [del("never applied"), ...[...log].reverse()]) leader.validate(proposal);
    for (const entry of log) expect(applyNext(leader, entry)).toEqual(applyNext(follower, entry));
    expect(leader.stateHash()).toEqual(follower.stateHash());
  });

  it("returns a command once, and only for the same array", () => {
    const proposed = new ProposedCommands();
    const encoded = del("k");
    proposed.remember(encoded, command);
    const taken = [del("k"), encoded, encoded].map((one) => proposed.take(one));
    expect(taken).toEqual([undefined, command, undefined]);
  });

  it("forgets commands that are never applied", () => {
    const proposed = new ProposedCommands();
    const all = Array.from({ length: 300 }, () => new Uint8Array(1024));
    for (const one of all) proposed.remember(one, command);
    expect([proposed.take(all[0]!), proposed.take(all[299]!)]).toEqual([undefined, command]);
  });
});
