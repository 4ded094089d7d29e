import { STREAM_DEFAULTS, type StreamLimits } from "../../node/streams/limits.ts";
import { callCapacity } from "./call-memory.ts";
import { PORT_DEFAULTS, type PortSettings } from "./port-settings.ts";

/** The gRPC server's limits. Pending writes and reads are limited by the node itself. */
export interface GrpcLimits extends PortSettings, StreamLimits {}

export const GRPC_LIMITS: GrpcLimits = Object.freeze({ ...STREAM_DEFAULTS, ...PORT_DEFAULTS });

/**
 * Returns limits on open streams that are as high as this process's memory allows. They are above
 * what `CallMemory` lets one connection open, so a client that leaks streams cannot use them up.
 */
export function streamLimitsByMemory(): Pick<StreamLimits, "streamsMax" | "watchStreamsMax"> {
  const calls = callCapacity();
  return {
    streamsMax: STREAM_DEFAULTS.streamsMax + calls,
    watchStreamsMax: Math.max(STREAM_DEFAULTS.watchStreamsMax, calls),
  };
}
