import { expect, it } from "vitest";
import type { KvCommand } from "../../src/wire/codec/kv-command.ts";
import { applyAs, guardedMachine, kvWrite } from "./auth-commands.ts";
import { bytes } from "./commands.ts";

const put = (key: string, more = {}): KvCommand => ({
  kind: "put",
  key: bytes(key),
  value: bytes(""),
  lease: 0,
  ttlMs: 0,
  ...more,
});
const grant: KvCommand = { kind: "leaseGrant", id: 7, ttlMs: 5_000, session: false, keysMax: 1 };

// Sessions store these messages in the replicated state (rule: stable-outcomes). Do not update them.
it("uses exactly the same apply-time refusal messages as released versions", () => {
  const machine = guardedMachine();
  const steps: [user: string, command: KvCommand][] = [
    ["root", put("z", { lease: 7 })],
    ["root", put("z", { keepLease: true })],
    ["root", grant],
    ["root", grant],
    ["root", put("y", { lease: 7 })],
    ["root", put("z", { lease: 7 })],
    ["root", put("z")],
    ["root", { kind: "compact", revision: 99 }],
    ["root", { kind: "compact", revision: 2 }],
    ["root", { kind: "compact", revision: 1 }],
    ["alice", put("z")],
    ["alice", { kind: "leaseRevoke", id: 7 }],
    ["alice", { kind: "compact", revision: 2 }],
  ];
  const messages = steps.flatMap(
    ([user, command]) => applyAs(machine, user, kvWrite(command)).refusal?.message ?? [],
  );
  expect(messages).toMatchInlineSnapshot(`
    [
      "lease 7 does not exist: it was never granted, or it was revoked or has expired; grant another one",
      "there is no key "z" whose lease or time to live could be kept",
      "lease 7 already exists; choose another id, or 0 to let the store choose",
      "lease 7 has 1 keys, and 1 more would exceed 1; grant another lease for them",
      "revision 99 does not exist yet, the newest one is 2",
      "revision 1 is compacted, the oldest one left is 2; read the present state, and continue from its revision",
      "user "alice" may not write key "z": grant this right to one of its roles (d-engine role grant-permission)",
      "user "alice" may not use lease 7, which has keys that it may not write, or is another user's session: use a lease of its own",
      "user "alice" may not compact the history: that takes the role root (d-engine user grant-role)",
    ]
  `);
});
