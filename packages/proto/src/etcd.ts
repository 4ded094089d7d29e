/**
 * The API of etcd, as far as it is served. By itself, as few programs have a use for it.
 *
 * @example
 * import { create, toBinary } from "@d-engine/proto";
 * import { PutRequestSchema } from "@d-engine/proto/etcd";
 */
export { fromJson, mergeFromBinary, ScalarType, toJson } from "@bufbuild/protobuf";
export * from "./gen/etcd/election_pb.js";
export * from "./gen/etcd/lock_pb.js";
export * from "./gen/etcd/rpc_pb.js";
