import type { LogIndex } from "../../../base/ids.ts";
import { invariant } from "../../../base/invariant.ts";
import { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import type { WriteOutcome } from "../../../store/kv/write-outcome.ts";
import { encodePut } from "../../../wire/codec/put-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { appendStamp, encodeKvWrite, withSession } from "../../../wire/codec/write-marks.ts";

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
