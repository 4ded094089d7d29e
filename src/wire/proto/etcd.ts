/**
 * The subset of the etcd API that d-engine serves. It is a separate entry point because few
 * programs need it.
 *
 * @example
 * import { create, toBinary } from "./index.ts";
 * import { PutRequestSchema } from "./etcd.ts";
 */
export { fromJson, mergeFromBinary, ScalarType, toJson } from "@bufbuild/protobuf";
export * from "./gen/etcd/election_pb.ts";
export * from "./gen/etcd/lock_pb.ts";
export * from "./gen/etcd/rpc_pb.ts";
