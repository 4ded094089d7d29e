import type { Clock } from "../../base/ports/clock.ts";
import { LatencyHistogram } from "../../member/node/driver/metrics/latency-histogram.ts";
import { endOf } from "../../member/node/streams/call-end.ts";
import { sendPieces } from "../../member/node/streams/send-pieces.ts";
import type {
  ServedCall,
  ServedService,
  ServeStream,
  ServeUnary,
} from "../../member/node/streams/served-call.ts";
import type { DescMethod } from "../../wire/proto/index.ts";
import { CALL_STATUS } from "../../wire/rpc/call-status.ts";
import { isForwarded } from "../leader/at-leader.ts";
import { histogram, type Labels, metric, type Sample } from "./metric-text.ts";

/** The names of the gRPC status codes in Go, by number. */
const codeNames = [
  ...["OK", "Canceled", "Unknown", "InvalidArgument", "DeadlineExceeded", "NotFound"],
  ...["AlreadyExists", "PermissionDenied", "ResourceExhausted", "FailedPrecondition", "Aborted"],
  ...["OutOfRange", "Unimplemented", "Internal", "Unavailable", "DataLoss", "Unauthenticated"],
];

const typeNames: Readonly<Record<DescMethod["methodKind"], string>> = {
  unary: "unary",
  server_streaming: "server_stream",
  client_streaming: "client_stream",
  bidi_streaming: "bidi_stream",
};

interface Traffic {
  receivedBytes: number;
  sentBytes: number;
}

class MethodCounts {
  readonly labels: Labels;
  started = 0;
  /** Finished calls, by status code. */
  readonly handled = codeNames.map(() => 0);
  readonly durations = new LatencyHistogram();

  constructor({ name, parent, methodKind }: DescMethod) {
    const grpcType = typeNames[methodKind];
    this.labels = { grpc_method: name, grpc_service: parent.typeName, grpc_type: grpcType };
  }

  finish(code: number): void {
    this.handled[code]! += 1;
  }
}

/** Counts the calls of clients. One that a member forwards is counted only at that member. */
export class CallMetrics {
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #methods: MethodCounts[] = [];
  readonly #traffic: Traffic = { receivedBytes: 0, sentBytes: 0 };

  constructor(clock: Pick<Clock, "nowMs">) {
    this.#clock = clock;
  }

  counted(served: ServedService): ServedService {
    const unary: Record<string, ServeUnary> = {};
    const streams: Record<string, ServeStream> = {};
    for (const method of served.service.methods) {
      const counts = new MethodCounts(method);
      this.#methods.push(counts);
      const serve = served.unary?.[method.name];
      if (serve !== undefined) unary[method.name] = this.#unary(counts, serve);
      const open = served.streams?.[method.name];
      if (open !== undefined) streams[method.name] = this.#stream(counts, open);
    }
    return { ...served, unary, streams };
  }

  /** Every series exists from the start, as `rate` would otherwise miss its first calls. */
  text(): string {
    const methods = this.#methods;
    const handled = methods.flatMap(({ labels, handled: counts }) =>
      counts.map((count, code): Sample => [{ grpc_code: codeNames[code]!, ...labels }, count]),
    );
    const started = methods.map(({ labels, started: count }): Sample => [labels, count]);
    const durations = methods
      .filter(({ labels, started: count }) => labels.grpc_type === "unary" && count > 0)
      .map(({ labels, durations: times }) => [labels, times.reading()] as const);
    const { receivedBytes, sentBytes } = this.#traffic;
    const client = "etcd_network_client_grpc";
    return [
      metric("counter", "grpc_server_started_total", "calls started", started),
      metric("counter", "grpc_server_handled_total", "calls finished, by status", handled),
      histogram("grpc_server_handling_seconds", "time to serve a unary call", durations),
      metric("counter", `${client}_received_bytes_total`, "bytes of requests", receivedBytes),
      metric("counter", `${client}_sent_bytes_total`, "bytes of responses", sentBytes),
    ].join("");
  }

  #unary(counts: MethodCounts, serve: ServeUnary): ServeUnary {
    const [clock, traffic] = [this.#clock, this.#traffic];
    return async (request, call) => {
      if (isForwarded(call)) return await serve(request, call);
      counts.started += 1;
      traffic.receivedBytes += request.length;
      const startMs = clock.nowMs();
      try {
        const answer = await serve(request, call);
        counts.finish(CALL_STATUS.OK);
        traffic.sentBytes += answer.body.length + (answer.rest?.bytes ?? 0);
        return answer;
      } catch (error) {
        counts.finish(endOf(error).code);
        throw error;
      } finally {
        counts.durations.observe(clock.nowMs() - startMs);
      }
    };
  }

  #stream(counts: MethodCounts, open: ServeStream): ServeStream {
    const traffic = this.#traffic;
    return (call) => {
      if (isForwarded(call)) return open(call);
      counts.started += 1;
      const counted = new CountedCall(call, counts, traffic);
      const stream = counted.noting(() => open(counted));
      return {
        received: (message) => {
          traffic.receivedBytes += message.length;
          counted.noting(() => stream.received(message));
        },
        inputEnded: () => counted.noting(() => stream.inputEnded()),
        closed: () => {
          counted.finish(CALL_STATUS.CANCELLED);
          stream.closed();
        },
      };
    };
  }
}

/** Wraps a streaming call to count what it sends and how it ends. */
class CountedCall implements ServedCall {
  readonly path: string;
  readonly caller: ServedCall["caller"];
  readonly authority: string;
  readonly headers: ServedCall["headers"];
  readonly connection: string;
  readonly #call: ServedCall;
  readonly #traffic: Traffic;
  /** Cleared once the end has been counted. */
  #counts: MethodCounts | undefined;

  constructor(call: ServedCall, counts: MethodCounts, traffic: Traffic) {
    this.path = call.path;
    this.caller = call.caller;
    this.authority = call.authority;
    this.headers = call.headers;
    this.connection = call.connection;
    this.#call = call;
    this.#counts = counts;
    this.#traffic = traffic;
  }

  finish(code: number): void {
    this.#counts?.finish(code);
    this.#counts = undefined;
  }

  /** Runs work whose exception ends the call. */
  noting<Result>(work: () => Result): Result {
    try {
      return work();
    } catch (error) {
      this.finish(endOf(error).code);
      throw error;
    }
  }

  greet(headers?: Parameters<ServedCall["greet"]>[0]): void {
    this.#call.greet(headers);
  }

  send(message: Uint8Array, taken?: () => void): void {
    this.#traffic.sentBytes += message.length;
    this.#call.send(message, taken);
  }

  sendPieces(pieces: readonly Uint8Array[], taken: () => void = () => undefined): void {
    for (const { length } of pieces) this.#traffic.sentBytes += length;
    sendPieces(this.#call, pieces, taken);
  }

  hurry(): void {
    this.#call.hurry?.();
  }

  lend(): void {
    this.#call.lend?.();
  }

  setPaused(paused: boolean): void {
    this.#call.setPaused(paused);
  }

  end(error?: unknown): void {
    this.finish(error === undefined ? CALL_STATUS.OK : endOf(error).code);
    this.#call.end(error);
  }

  during(work: () => void): void {
    this.#call.during(() => this.noting(work));
  }

  drop(): void {
    this.#call.drop();
  }
}
