import { STREAM_DEFAULTS, type StreamLimits } from "@d-engine/node";
import { PORT_DEFAULTS, type PortSettings } from "./port-settings.js";

/** The gRPC server's limits. Pending writes and reads are limited by the node itself. */
export interface GrpcLimits extends PortSettings, StreamLimits {}

export const GRPC_LIMITS: GrpcLimits = Object.freeze({ ...STREAM_DEFAULTS, ...PORT_DEFAULTS });
