/** Names that exist only for programs written against earlier releases. */

export {
  /** @deprecated Use `ProcessRef`. */
  ProcessRef as KeepAlive,
} from "../process-ref.js";
export { type GrpcServerOptions, startGrpcServer } from "./grpc-server.js";
