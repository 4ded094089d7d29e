import { isDeepStrictEqual } from "node:util";
import { isEngineError } from "../../../../src/base/errors.ts";
import { KvStateMachine } from "../../../../src/store/kv/kv-state-machine.ts";
import { encodePut } from "../../../../src/wire/codec/put-command.ts";
import { Slab } from "../../../../src/wire/codec/slab.ts";
import { appendStamp, encodeKvWrite } from "../../../../src/wire/codec/write-marks.ts";
import { client, type DescMessage, toBinary } from "../../../../src/wire/proto/index.ts";
import { randomMessage } from "../random-message.ts";
import { type FuzzTarget, RoundTripError } from "../target.ts";

/** Two replicas of a store that apply the same commands. */
class Replicas {
  readonly a = new KvStateMachine();
  readonly b = new KvStateMachine();
  index = 0;
}

const commandsMax = 300;
let replicas = new Replicas();
const slab = new Slab();

/** Checks that every validated command applies without error, and identically on both replicas. */
function run(bytes: Uint8Array): void {
  if (replicas.index >= commandsMax) replicas = new Replicas();
  const { a, b } = replicas;
  a.validateClient(bytes);
  const stampMs = 1_000 + replicas.index;
  const command = a.needsStamp(bytes) ? appendStamp(slab, bytes, stampMs) : bytes;
  a.validate(command);
  replicas.index += 1;
  const index = replicas.index as never;
  let outcomes: unknown[];
  try {
    outcomes = [a.apply(index, command), b.apply(index, Uint8Array.from(command))];
  } catch (error) {
    replicas = new Replicas();
    throw new Error(`a validated command failed to apply: ${String(error)}`, { cause: error });
  }
  if (!isDeepStrictEqual(outcomes[0], outcomes[1])) throw new RoundTripError("two replicas differ");
}

export const kvTarget: FuzzTarget = {
  name: "kv/commands",
  samples: (random) => {
    const key = Uint8Array.of(0x6b);
    const of = (make: (slab: Slab) => Uint8Array): Uint8Array => Uint8Array.from(make(slab));
    const own = [
      of((s) => encodePut(s, key, key)),
      of((s) => encodePut(s, key, key, 1_000)),
      of((s) => encodePut(s, key, key, 0, undefined, true)),
      of((s) =>
        encodeKvWrite(s, { kind: "leaseGrant", id: 7, ttlMs: 60_000, session: true } as never),
      ),
      of((s) => encodeKvWrite(s, { kind: "leaseKeepAlive", id: 7 } as never)),
    ];
    const schema: DescMessage = client.WriteCommandSchema;
    const drawn = Array.from({ length: 400 }, () =>
      toBinary(schema, randomMessage(schema, random)),
    );
    return [...own, ...drawn.filter(isValid)];
  },
  run,
  isRefusal: (error) =>
    isEngineError(error, "INVALID_REQUEST") ||
    isEngineError(error, "RATE_LIMITED") ||
    // A field from a newer version, whose effect cannot be ignored.
    isEngineError(error, "VERSION_MISMATCH"),
};

function isValid(bytes: Uint8Array): boolean {
  try {
    const store = new KvStateMachine();
    store.validateClient(bytes);
    store.validate(bytes);
    return !store.needsStamp(bytes);
  } catch {
    return false;
  }
}
