import { appendStamp, encodeKvWrite, encodePut, Slab, withSession } from "@d-engine/codec";
import { invariant, type LogIndex } from "@d-engine/core";
import { KvStateMachine, type WriteOutcome } from "@d-engine/kv";

/**
 * Applies a guest's usual first writes to a store that is then thrown away. V8 compiles a function on
 * its first call, and a host that has not written yet would do that while the guest waits.
 */
export function rehearseWrites(): void {
  const store = new KvStateMachine();
  const slab = new Slab();
  const apply = (command: Uint8Array): WriteOutcome => {
    const stamped = store.admitClient(command).stamp ? appendStamp(slab, command, 0) : command;
    store.validate(stamped);
    return store.apply((store.lastApplied + 1) as LogIndex, stamped);
  };
  const grant = { kind: "leaseGrant", id: 0, ttlMs: 60_000, session: true } as const;
  const { detail } = apply(encodeKvWrite(slab, grant));
  invariant(detail?.kind === "lease", "an empty store grants a session");
  const key = Uint8Array.of(1);
  const mark = { id: detail.id, sequence: 1, acknowledged: 0 };
  apply(withSession(slab, encodePut(slab, key, key), mark));
}
