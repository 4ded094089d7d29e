import * as fc from "fast-check";
import type { WriteCommand } from "../../src/wire/codec/write-command.ts";
import { bytes } from "./arbitraries.ts";
import { identity, kvCommand, put, sessionMark } from "./kv-arbitraries.ts";

const contractCommand = fc.oneof(
  put.map((command) => ({ ...command, lease: 0 })),
  fc.record({ kind: fc.constant("delete" as const), key: bytes }),
  fc.record({
    kind: fc.constant("compareAndSwap" as const),
    key: bytes,
    expected: fc.option(bytes, { nil: undefined }),
    value: bytes,
  }),
);

const mark = fc.option(sessionMark, { nil: undefined });
const writer = fc.option(identity, { nil: undefined });

/** Commands of every kind, some with a session mark or an identity, and none with a timestamp. */
export const writeCommand: fc.Arbitrary<WriteCommand> = fc
  .tuple(fc.oneof(contractCommand, kvCommand), mark, writer)
  .map(([command, mark, identity]) => ({
    ...command,
    ...(mark === undefined ? {} : { mark }),
    ...(identity === undefined ? {} : { identity }),
  }));
