/** Names that exist only for programs written against earlier releases. */

export {
  /** @deprecated Use `ProcessRef`. */
  ProcessRef as KeepAlive,
} from "../process-ref.ts";
export { type GrpcServerOptions, startGrpcServer } from "./grpc-server.ts";
