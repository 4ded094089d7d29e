import {
  type BugListener,
  endOf,
  isAnswer,
  leaderTrailers,
  type ServedService,
  type ServeUnary,
} from "@d-engine/node";
import type { DescMethod } from "@d-engine/proto";
import type {
  handleUnaryCall,
  ServiceDefinition,
  UntypedServiceImplementation,
} from "@grpc/grpc-js";
import type { Callers } from "../auth/callers.js";
import { type AnswerRoom, callerGone } from "./answer-room.js";
import { type ErrorOf, streamCall } from "./grpc-stream.js";
import { metadataOf, serviceErrorOf } from "./metadata.js";
import { cutOff } from "./stream-of-call.js";

/** What every call is served with. */
export interface GrpcCallSetup {
  readonly callers: Pick<Callers, "of">;
  readonly room: AnswerRoom;
  readonly onBug: BugListener;
}

/** A service as `Server.addService` takes it. */
export interface GrpcService {
  readonly definition: ServiceDefinition;
  readonly implementation: UntypedServiceImplementation;
}

/** Puts a service on the wire: the one way in which calls reach this node. */
export function grpcService(
  { service, ownCodes = false, unary = {}, streams = {} }: ServedService,
  setup: GrpcCallSetup,
): GrpcService {
  const errorOf: ErrorOf = (error, path) => {
    if (!isAnswer(error)) setup.onBug(error, path);
    return serviceErrorOf(endOf(error, ownCodes));
  };
  const implementation: UntypedServiceImplementation = {};
  for (const method of service.methods) {
    const answer = unary[method.name];
    const serve = streams[method.name];
    if (answer !== undefined) implementation[method.name] = unaryCall(answer, setup, errorOf);
    if (serve !== undefined)
      implementation[method.name] = streamCall(serve, setup.callers, errorOf);
  }
  const definition = service.methods.map((method) => [method.name, definitionOf(method)]);
  return { definition: Object.fromEntries(definition) as ServiceDefinition, implementation };
}

/**
 * Messages are the bytes they arrived in: bytes that cannot be decoded are the node's to answer. All
 * calls but unary ones are served alike, whichever side sends only one message: on the wire they are.
 */
function definitionOf(method: DescMethod): ServiceDefinition[string] {
  return {
    path: pathOf(method),
    requestStream: method.methodKind !== "unary",
    responseStream: method.methodKind !== "unary",
    requestSerialize: asBuffer,
    requestDeserialize: asIs,
    responseSerialize: asBuffer,
    responseDeserialize: asIs,
  };
}

/** As it stands in the headers of a call. */
export function pathOf(method: DescMethod): string {
  return `/${method.parent.typeName}/${method.name}`;
}

/** Whether the caller may send more than one message. */
export function sendsOn({ methodKind }: DescMethod): boolean {
  return methodKind === "client_streaming" || methodKind === "bidi_streaming";
}

function unaryCall(
  answer: ServeUnary,
  { callers, room }: GrpcCallSetup,
  errorOf: ErrorOf,
): handleUnaryCall<Buffer, Uint8Array> {
  return async (call, callback) => {
    const abort = new AbortController();
    const onCancel = (): void => abort.abort(callerGone());
    call.once("cancelled", onCancel);
    try {
      const { body, leader } = await answer(call.request, {
        path: call.getPath(),
        caller: callers.of(call.metadata),
        authority: call.getHost(),
        headers: call.metadata,
        signal: abort.signal,
        timeoutMs: timeLeft(call.getDeadline()),
        greet: (headers) => call.sendMetadata(metadataOf(headers)),
      });
      room.take(
        {
          connection: call.getPeer(),
          // The library says so of every call, also of those that have ended well.
          onOver: (over) => call.once("cancelled", over),
          cutOff: () => cutOff(call),
        },
        body.length,
      );
      if (leader === undefined) callback(null, body);
      else callback(null, body, metadataOf(leaderTrailers(leader)));
    } catch (error) {
      callback(errorOf(error, call.getPath()));
    } finally {
      // The library also calls every stream that has ended well "cancelled".
      call.off("cancelled", onCancel);
    }
  };
}

/** A view, not a copy. */
function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

function asIs(bytes: Buffer): Buffer {
  return bytes;
}

function timeLeft(deadline: Date | number): number | undefined {
  const left = Number(deadline) - Date.now();
  // At least 1: a deadline that has just passed ends the call by `cancelled`, not here.
  return Number.isFinite(left) ? Math.max(1, left) : undefined;
}
