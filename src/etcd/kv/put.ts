import { decodeRequest } from "../../member/node/streams/decode-request.ts";
import type { Answer, ServeUnary } from "../../member/node/streams/served-call.ts";
import { PlainPut } from "../../store/kv/plain-put.ts";
import { pairOf } from "../../store/kv/query/read-range.ts";
import type { ReadSource } from "../../store/kv/store-state.ts";
import type { WriteOutcome } from "../../store/kv/write-outcome.ts";
import type { PutCommand } from "../../wire/codec/put-command.ts";
import { varintSize } from "../../wire/codec/wire-type.ts";
import { encodeKvWrite } from "../../wire/codec/write-marks.ts";
import { Writer } from "../../wire/codec/writer.ts";
import { type PutRequest, PutRequestSchema } from "../../wire/proto/etcd.ts";
import { refusal } from "../errors.ts";
import { type EtcdNode, readRevokedError } from "../etcd-node.ts";
import { leaseNamed } from "../lease/lease-ids.ts";
import { checkReader } from "./spans.ts";

/** Serves Put. A request with only a key and a value is copied to the log without decoding. */
export function servePut(etcd: EtcdNode): ServeUnary {
  const plain = new PlainPut();
  const done = ({ revision }: WriteOutcome): Answer => ({ body: etcd.done(revision) });
  return (bytes, call) => {
    const command = plainCommand(etcd, bytes);
    if (plain.read(command) && plain.keyFrom < plain.keyTo) return etcd.write(command, call, done);
    const request = decodeRequest(PutRequestSchema, bytes);
    checkPut(request);
    const write = encodeKvWrite(etcd.commands, putCommandOf(request));
    if (!request.prevKv) return etcd.write(write, call, done);
    const span = [{ key: request.key, rangeEnd: undefined }];
    checkReader(etcd.node, call.caller, span);
    return etcd.write(write, call, ({ revision }, store) => {
      checkStillReader(() => checkReader(etcd.node, call.caller, span));
      return etcd.answer({ kind: "put", revision, previous: previousOf(store) });
    });
  };
}

/** @throws StatusError if the put is invalid */
export function checkPut({ key, value, lease, ignoreValue, ignoreLease }: PutRequest): void {
  if (key.length === 0) throw refusal("emptyKey");
  if (ignoreValue && value.length > 0) throw refusal("valueProvided");
  if (ignoreLease && lease !== 0n) throw refusal("leaseProvided");
}

export function putCommandOf({ ignoreValue, ignoreLease, ...request }: PutRequest): PutCommand {
  const { key, value } = request;
  const { id: lease, alias: leaseAlias } = leaseNamed(request.lease);
  return {
    ...{ kind: "put", key, value, ttlMs: 0, lease, ...(leaseAlias && { leaseAlias }) },
    ...(ignoreLease && { keepLease: true }),
    ...(ignoreValue && { keepValue: true }),
  };
}

/** Rechecks read permission after a write. An applied write must not be reported as rejected. */
export function checkStillReader(check: () => void): void {
  try {
    check();
  } catch {
    throw readRevokedError();
  }
}

function previousOf({ history }: ReadSource) {
  const { key, previous } = history.latest().event(0);
  return previous === undefined ? [] : [pairOf(key, previous, false)];
}

/** Copies the request into a `WriteCommand.insert`, so the log does not pin the receive buffer. */
function plainCommand({ commands }: EtcdNode, request: Uint8Array): Uint8Array {
  const writer = new Writer(commands.take(1 + varintSize(request.length) + request.length));
  writer.byte(0x0a);
  writer.varint(request.length);
  writer.raw(request);
  return writer.finish();
}
