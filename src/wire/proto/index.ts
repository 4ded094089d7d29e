/**
 * The wire protocol. Exports one namespace per proto file, with its generated types, schemas, enums
 * and services, plus the three protobuf runtime functions needed to use them. Unlike
 * elsewhere, 64-bit fields are `bigint` here.
 *
 * @example
 * import { client, create, toBinary } from "./index.ts";
 * const request = create(client.ScanRequestSchema, { prefix: new Uint8Array([0x61]) });
 * const bytes = toBinary(client.ScanRequestSchema, request);
 */
export type {
  DescMessage,
  DescMethod,
  DescService,
  MessageInitShape,
  MessageShape,
} from "@bufbuild/protobuf";
export { create, fromBinary, toBinary } from "@bufbuild/protobuf";
export * as client from "./gen/client/client_api_pb.ts";
export * as common from "./gen/common_pb.ts";
export * as admin from "./gen/d_engine/admin/v1/admin_pb.ts";
export * as auth from "./gen/d_engine/auth/v1/auth_pb.ts";
export * as kvCommand from "./gen/d_engine/kv/v1/command_pb.ts";
export * as kvService from "./gen/d_engine/kv/v1/kv_pb.ts";
export * as kv from "./gen/d_engine/kv/v1/snapshot_pb.ts";
export * as local from "./gen/d_engine/local/v1/local_pb.ts";
export * as peer from "./gen/d_engine/peer/v1/peer_pb.ts";
export * as session from "./gen/d_engine/session/v1/session_pb.ts";
export * as systemSnapshot from "./gen/d_engine/system/v1/snapshot_pb.ts";
export * as system from "./gen/d_engine/system/v1/system_pb.ts";
export * as error from "./gen/error_pb.ts";
export * as health from "./gen/grpc/health/v1/health_pb.ts";
export * as cluster from "./gen/server/cluster_pb.ts";
export * as election from "./gen/server/election_pb.ts";
export * as replication from "./gen/server/replication_pb.ts";
export * as storage from "./gen/server/storage_pb.ts";
