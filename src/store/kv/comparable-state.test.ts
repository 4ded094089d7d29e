import { createHash } from "node:crypto";
import { describe, expect, it } from "vitest";
import { applyAs, guardedMachine, local } from "../../../test/kv/auth-commands.ts";
import { bytes } from "../../../test/kv/commands.ts";
import { encoded } from "../../../test/kv/full-operations.ts";
import type { StateSnapshot } from "../../raft/ports/state-machine.ts";
import type { KvStateMachine } from "./kv-state-machine.ts";
import type { StoredOutcome } from "./sessions/stored-outcome.ts";

const session = 7;

/** Returns a store with users, leases and a session, and the refusal that this session has stored. */
function withStoredRefusal(): { machine: KvStateMachine; stored: StoredOutcome } {
  const machine = guardedMachine();
  const put = { kind: "put", key: bytes("k"), value: bytes("v"), ttlMs: 0, lease: 0 } as const;
  const mark = (sequence: number) => ({ id: session, sequence, acknowledged: 0 });
  for (const command of [
    encoded({ kind: "leaseGrant", id: session, ttlMs: 5_000, session: true }, 1, undefined),
    encoded({ ...put, lease: 99 }, 2, mark(1)),
    encoded({ ...put, ttlMs: 1_000 }, 3, mark(2)),
    encoded({ kind: "deleteRange", key: put.key, rangeEnd: undefined }, 4, mark(3)),
    encoded({ ...put, expiresAtMs: 2e12 }, 5, undefined),
  ]) {
    applyAs(machine, local, command);
  }
  const [first] = machine.view().state.sessions.outcomes(session);
  return { machine, stored: first![1] };
}

function digestOf(state: StateSnapshot): string {
  const hash = createHash("sha256");
  for (const { key, value } of state.next(2 ** 20)) hash.update(key).update(value);
  return hash.digest("hex").slice(0, 16);
}

const hashesOf = (machine: KvStateMachine) => [
  digestOf(machine.comparableState()),
  machine.stateHash(),
];

describe("the state that members compare", () => {
  it("ignores the wording of a stored refusal, which a snapshot keeps", () => {
    const { machine, stored } = withStoredRefusal();
    const [hashes, snapshot] = [hashesOf(machine), digestOf(machine.snapshot())];
    Object.assign(stored.refusal!, { message: "there is no lease 99" });
    expect(hashesOf(machine)).toEqual(hashes);
    expect(digestOf(machine.snapshot())).not.toBe(snapshot);
  });

  it.each<[string, Partial<StoredOutcome>]>([
    ["error code", { refusal: { code: "KEY_NOT_FOUND", message: "" } }],
    ["refusal", { refusal: undefined }],
    ["revision", { revision: 99 }],
  ])("includes a stored outcome's %s", (_, change) => {
    const { machine, stored } = withStoredRefusal();
    const before = hashesOf(machine);
    Object.assign(stored, change);
    for (const hash of hashesOf(machine)) expect(before).not.toContain(hash);
  });

  // Members of one feature level compare their hashes. Change this value only with a new level.
  it("is encoded as in other builds of this feature level", () => {
    expect(digestOf(withStoredRefusal().machine.comparableState())).toMatchInlineSnapshot(
      `"fd73400d292ee8a9"`,
    );
  });
});
