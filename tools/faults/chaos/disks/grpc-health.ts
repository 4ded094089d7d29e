import { Client, type ClientReadableStream, credentials } from "@grpc/grpc-js";
import { create, fromBinary, health, toBinary } from "../../../../src/wire/proto/index.ts";

const path = (method: "Check" | "Watch"): string => `/grpc.health.v1.Health/${method}`;
const checkTimeoutMs = 1_000;

/** Checks and watches a node's standard gRPC health service, as a probe would. */
export class GrpcHealth implements Disposable {
  /** Every status that the watch has received. */
  readonly watched: string[] = [];
  readonly #client: Client;
  readonly #watch: ClientReadableStream<string>;

  constructor(address: string) {
    this.#client = new Client(address, credentials.createInsecure());
    this.#watch = this.#client.makeServerStreamRequest(path("Watch"), encode, decode, "");
    this.#watch.on("data", (status: string) => this.watched.push(status));
    this.#watch.on("error", () => undefined); // canceled at the end
  }

  /** Checks a service, or the whole node for `""`. Resolves to "no answer" after a second. */
  check(service: string): Promise<string> {
    const options = { deadline: Date.now() + checkTimeoutMs };
    return new Promise((resolve) => {
      this.#client.makeUnaryRequest(path("Check"), encode, decode, service, options, (_, status) =>
        resolve(status ?? "no answer"),
      );
    });
  }

  [Symbol.dispose](): void {
    this.#watch.cancel();
    this.#client.close();
  }
}

function encode(service: string): Buffer {
  const request = create(health.HealthCheckRequestSchema, { service });
  return Buffer.from(toBinary(health.HealthCheckRequestSchema, request));
}

function decode(bytes: Buffer): string {
  const { status } = fromBinary(health.HealthCheckResponseSchema, bytes);
  return health.HealthCheckResponse_ServingStatusSchema.value[status]?.name ?? String(status);
}
