/**
 * Loads the gRPC library on first use. This file is CommonJS because `require` is the only lazy,
 * synchronous import that bundlers follow.
 */
export = (): typeof import("@grpc/grpc-js") => require("@grpc/grpc-js");
