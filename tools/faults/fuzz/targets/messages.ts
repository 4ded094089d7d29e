import { isEngineError } from "../../../../src/base/errors.ts";
import { decodeRequest } from "../../../../src/member/node/streams/decode-request.ts";
import * as proto from "../../../../src/wire/proto/index.ts";
import {
  create,
  type DescMessage,
  fromBinary,
  kvService,
  toBinary,
} from "../../../../src/wire/proto/index.ts";
import { randomMessage } from "../random-message.ts";
import { checkRoundTrip, type FuzzTarget } from "../target.ts";

const SCHEMAS: readonly DescMessage[] = Object.values(proto)
  .flatMap((file) => (typeof file === "object" ? Object.values(file as object) : []))
  .filter((value): value is DescMessage => (value as DescMessage | undefined)?.kind === "message");

function schemaOf(bytes: Uint8Array): DescMessage {
  const schema = SCHEMAS[((bytes[0] ?? 0) * 256 + (bytes[1] ?? 0)) % SCHEMAS.length];
  if (schema === undefined) throw new Error("no message schemas were found");
  return schema;
}

/** Decodes every message, ours and upstream's, with the generated code, as the services do. */
const messagesTarget: FuzzTarget = {
  name: "protobuf/messages",
  samples: (random) =>
    SCHEMAS.flatMap((schema, at) =>
      [1, 2].map(() => {
        const head = Uint8Array.of(at >> 8, at & 0xff);
        return Buffer.concat([head, toBinary(schema, randomMessage(schema, random))]);
      }),
    ),
  run: (bytes) => {
    const schema = schemaOf(bytes);
    const decode = (body: Uint8Array) => decodeRequest(schema, body);
    checkRoundTrip(decode(bytes.subarray(2)), (message) => toBinary(schema, message), decode);
  },
  isRefusal: (error) => isEngineError(error, "INVALID_REQUEST"),
};

const watchSchema = kvService.WatchStreamRequestSchema;

/** Client requests on a watch stream. */
const watchTarget: FuzzTarget = {
  name: "watch/requests",
  samples: (random) => [
    toBinary(watchSchema, create(watchSchema, { request: { case: "cancel", value: 3n } })),
    ...Array.from({ length: 20 }, () =>
      toBinary(watchSchema, randomMessage(watchSchema, random) as never),
    ),
  ],
  run: (bytes) => {
    const decode = (body: Uint8Array) => fromBinary(watchSchema, body);
    checkRoundTrip(
      decodeRequest(watchSchema, bytes),
      (message) => toBinary(watchSchema, message),
      decode,
    );
  },
  isRefusal: (error) => isEngineError(error, "INVALID_REQUEST"),
};

export const messageTargets: readonly FuzzTarget[] = [messagesTarget, watchTarget];
