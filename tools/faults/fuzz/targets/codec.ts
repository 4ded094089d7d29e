import { EngineError } from "../../../../src/base/errors.ts";
import {
  decodeAppendEntriesRequest,
  encodeAppendEntriesRequest,
} from "../../../../src/wire/codec/append-entries-request.ts";
import {
  decodeAppendEntriesResponse,
  encodeAppendEntriesResponse,
} from "../../../../src/wire/codec/append-entries-response.ts";
import { CodecError, UnknownChangeError } from "../../../../src/wire/codec/codec-error.ts";
import {
  decodeConfigurationRecord,
  encodeConfigurationRecord,
} from "../../../../src/wire/codec/configuration-record.ts";
import { decodeEntry } from "../../../../src/wire/codec/entry-decoder.ts";
import { encodeEntry } from "../../../../src/wire/codec/entry-encoder.ts";
import { decodeKvCommand } from "../../../../src/wire/codec/kv-command-decoder.ts";
import { encodeKvCommand } from "../../../../src/wire/codec/kv-command-encoder.ts";
import { decodeKvQuery } from "../../../../src/wire/codec/kv-query-decoder.ts";
import { encodeKvQuery } from "../../../../src/wire/codec/kv-query-encoder.ts";
import { decodeKvQueryResult } from "../../../../src/wire/codec/kv-query-result-decoder.ts";
import { encodeKvQueryResult } from "../../../../src/wire/codec/kv-query-result-encoder.ts";
import { decodeCommandResult } from "../../../../src/wire/codec/kv-result-decoder.ts";
import { encodeCommandResult } from "../../../../src/wire/codec/kv-result-encoder.ts";
import { decodeSessionRequest } from "../../../../src/wire/codec/session-request-decoder.ts";
import { decodeSessionResponse } from "../../../../src/wire/codec/session-response-decoder.ts";
import { Slab } from "../../../../src/wire/codec/slab.ts";
import { decodeWatchAnswers } from "../../../../src/wire/codec/watch-events-decoder.ts";
import { decodeWriteCommand } from "../../../../src/wire/codec/write-command-decoder.ts";
import {
  client,
  common,
  type DescMessage,
  kvCommand,
  kvService,
  replication,
  session,
  toBinary,
} from "../../../../src/wire/proto/index.ts";
import type { Prng } from "../../../harness/index.ts";
import { randomMessage } from "../random-message.ts";
import { checkRoundTrip, type FuzzTarget } from "../target.ts";

interface CodecRow<T> {
  readonly name: string;
  /** The protobuf message that it decodes. Samples are built with the generated code. */
  readonly schema: DescMessage;
  readonly decode: (bytes: Uint8Array) => T;
  readonly encode?: (value: T) => Uint8Array;
}

/** Whether an error is one that the codec throws for invalid input. */
export function isCodecRefusal(error: unknown): boolean {
  return (
    error instanceof CodecError ||
    error instanceof UnknownChangeError ||
    (error instanceof EngineError && error.code === "VERSION_MISMATCH")
  );
}

const samplesWanted = 40;

function codecTarget<T>({ name, schema, decode, encode }: CodecRow<T>): FuzzTarget {
  const read = (bytes: Uint8Array): T => decode(bytes);
  return {
    name: `codec/${name}`,
    samples: (random) => understood(schema, random, read),
    run: (bytes) => {
      const decoded = read(bytes);
      if (encode !== undefined) checkRoundTrip(decoded, encode, read);
    },
    isRefusal: isCodecRefusal,
  };
}

/** Generates random messages, dropping the many that the decoder refuses as invalid. */
function understood(schema: DescMessage, random: Prng, read: (bytes: Uint8Array) => unknown) {
  const samples: Uint8Array[] = [];
  for (let tries = 0; tries < 4_000 && samples.length < samplesWanted; tries += 1) {
    const bytes = toBinary(schema, randomMessage(schema, random));
    try {
      read(bytes);
      samples.push(bytes);
    } catch (error) {
      if (!isCodecRefusal(error)) samples.push(bytes);
    }
  }
  return samples;
}

export const codecTargets: readonly FuzzTarget[] = [
  codecTarget({
    name: "entry",
    schema: common.EntrySchema,
    decode: decodeEntry,
    encode: encodeEntry,
  }),
  codecTarget({
    name: "append-request",
    schema: replication.AppendEntriesRequestSchema,
    decode: (bytes) => decodeAppendEntriesRequest(bytes, new Slab(64)),
    encode: encodeAppendEntriesRequest,
  }),
  codecTarget({
    name: "append-response",
    schema: replication.AppendEntriesResponseSchema,
    decode: decodeAppendEntriesResponse,
    encode: ({ nodeId, response }) => encodeAppendEntriesResponse(nodeId, response),
  }),
  codecTarget({
    name: "write-command",
    schema: client.WriteCommandSchema,
    decode: decodeWriteCommand,
  }),
  codecTarget({
    name: "kv-command",
    schema: kvCommand.CommandSchema,
    decode: (bytes) => decodeKvCommand(bytes),
    encode: encodeKvCommand,
  }),
  codecTarget({
    name: "query",
    schema: kvCommand.QuerySchema,
    decode: decodeKvQuery,
    encode: encodeKvQuery,
  }),
  codecTarget({
    name: "query-result",
    schema: kvCommand.QueryResultSchema,
    decode: decodeKvQueryResult,
    encode: encodeKvQueryResult,
  }),
  codecTarget({
    name: "command-result",
    schema: kvCommand.CommandResultSchema,
    decode: decodeCommandResult,
    encode: encodeCommandResult,
  }),
  codecTarget({
    name: "session-request",
    schema: session.SessionRequestSchema,
    decode: (bytes) => decodeSessionRequest(bytes, new Slab(64)),
  }),
  codecTarget({
    name: "session-response",
    schema: session.SessionResponseSchema,
    decode: (bytes) => decodeSessionResponse(bytes, new Slab(64)),
  }),
  codecTarget({
    name: "watch-answers",
    schema: kvService.WatchStreamResponseSchema,
    decode: (bytes) => decodeWatchAnswers(bytes, new Slab(64)),
  }),
];

/** The membership record stored in snapshots. */
export const configurationTarget: FuzzTarget = {
  name: "codec/configuration",
  samples: () => [
    encodeConfigurationRecord({
      logId: { term: 3, index: 9 },
      members: [
        { id: 1, address: "127.0.0.1:9081", status: "active" },
        { id: 2, address: "n2:9081", status: "promotable" },
      ],
    } as never),
  ],
  run: (bytes) => {
    checkRoundTrip(
      decodeConfigurationRecord(bytes),
      encodeConfigurationRecord,
      decodeConfigurationRecord,
    );
  },
  isRefusal: isCodecRefusal,
};
