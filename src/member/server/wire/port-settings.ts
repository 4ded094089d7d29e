import { integer, type SettingRules } from "../../../base/settings/setting-rule.ts";
import type { SettingConflict } from "../../../raft/options.ts";
import type { KvLimits } from "../../../store/kv/limits.ts";
import { STREAM_DEFAULTS } from "../../node/streams/limits.ts";
import { ASSURED_CALLS } from "./call-memory.ts";
import { REQUEST_BYTES_BOUND, REQUEST_OVERHEAD_BYTES } from "./message-sizes.ts";

/** Limits on the resources that a connection can use, whether or not it is authenticated. */
export interface PortSettings {
  /** Maximum concurrent client and peer connections. Any more are closed immediately. */
  readonly connectionsMax: number;
  /** Maximum concurrent client and peer connections from one IP address. */
  readonly connectionsPerAddressMax: number;
  /** Maximum concurrent connections to the admin port. */
  readonly adminConnectionsMax: number;
  /** Maximum concurrent connections to the admin port from one IP address. */
  readonly adminConnectionsPerAddressMax: number;
  /**
   * Maximum concurrent calls per connection. Further calls queue in the client. Calls beyond
   * the first 1,024 fail with `RATE_LIMITED` if the node lacks the memory.
   */
  readonly callsPerConnectionMax: number;
  /** Maximum open watches per connection. Further watches fail with `RATE_LIMITED`. */
  readonly watchesPerConnectionMax: number;
  /** Maximum size of a request in bytes. Larger requests are rejected. */
  readonly requestBytesMax: number;
  /** Maximum bytes of keys and values in one response. Larger reads fail with `INVALID_REQUEST`. */
  readonly answerBytesMax: number;
  /** Maximum bytes of unread responses per connection. */
  readonly unsentBytesMax: number;
  /** Maximum size of a call's headers in bytes, including tokens, as counted by HTTP/2. */
  readonly headerBytesMax: number;
  /** Time allowed for the TLS and HTTP/2 handshakes, in milliseconds. */
  readonly handshakeTimeoutMs: number;
  /** Milliseconds until a connection with no calls is closed. Clients reconnect as needed. */
  readonly connectionIdleMs: number;
  /** Interval between keepalive pings on a connection, in milliseconds. */
  readonly keepaliveIntervalMs: number;
  /** A connection is closed if a keepalive ping gets no response within this many milliseconds. */
  readonly keepaliveTimeoutMs: number;
  /** Maximum pings per minute that a client may send while the node is sending it no data. */
  readonly idlePingsMax: number;
  /** Time allowed between a request's first and last byte, in milliseconds. */
  readonly slowRequestMs: number;
  /** A response is dropped if the client reads none of it for this many milliseconds. */
  readonly slowReaderMs: number;
}

export const PORT_DEFAULTS: Required<PortSettings> = Object.freeze({
  connectionsMax: 8_192,
  connectionsPerAddressMax: 2_048,
  adminConnectionsMax: 256,
  adminConnectionsPerAddressMax: 64,
  callsPerConnectionMax: ASSURED_CALLS,
  watchesPerConnectionMax: STREAM_DEFAULTS.watchesPerConnectionMax,
  requestBytesMax: STREAM_DEFAULTS.requestBytesMax,
  answerBytesMax: STREAM_DEFAULTS.answerBytesMax,
  unsentBytesMax: 256 * 1024 * 1024,
  headerBytesMax: 16 * 1024,
  handshakeTimeoutMs: 10_000,
  connectionIdleMs: 1_800_000,
  keepaliveIntervalMs: 30_000,
  keepaliveTimeoutMs: 10_000,
  idlePingsMax: 240,
  slowRequestMs: 30_000,
  slowReaderMs: 60_000,
});

/** The longest delay that a timer supports. */
const timerMsMax = 2 ** 31 - 2;

export const PORT_RULES: SettingRules<Required<PortSettings>> = {
  connectionsMax: integer(1, 1_000_000),
  connectionsPerAddressMax: integer(1, 1_000_000),
  adminConnectionsMax: integer(1, 100_000),
  adminConnectionsPerAddressMax: integer(1, 100_000),
  callsPerConnectionMax: integer(4, 1_000_000),
  watchesPerConnectionMax: integer(1, 1_000_000),
  requestBytesMax: integer(64 * 1024, REQUEST_BYTES_BOUND),
  answerBytesMax: integer(1024, 2 ** 30),
  unsentBytesMax: integer(64 * 1024, 2 ** 40),
  headerBytesMax: integer(4096, 1024 * 1024),
  handshakeTimeoutMs: integer(10, 3_600_000),
  connectionIdleMs: integer(10, timerMsMax),
  keepaliveIntervalMs: integer(10, timerMsMax),
  keepaliveTimeoutMs: integer(10, 3_600_000),
  idlePingsMax: integer(1, 1_000_000),
  slowRequestMs: integer(10, timerMsMax),
  slowReaderMs: integer(10, timerMsMax),
};

/** Finds port settings that conflict with each other or with the key and value limits. */
export function portConflicts(
  ports: PortSettings,
  { keyBytesMax, valueBytesMax }: Pick<KvLimits, "keyBytesMax" | "valueBytesMax">,
): SettingConflict[] {
  const conflicts: SettingConflict[] = [];
  const { requestBytesMax } = ports;
  // A compare-and-swap carries two values, and followers receive entries as requests too.
  const largest = keyBytesMax + 2 * valueBytesMax + REQUEST_OVERHEAD_BYTES;
  if (largest > requestBytesMax) {
    conflicts.push({
      settings: ["requestBytesMax", "keyBytesMax", "valueBytesMax"],
      problem:
        `requestBytesMax (${requestBytesMax}) must hold the largest command, which is ` +
        `${largest} bytes given keyBytesMax and valueBytesMax`,
      fix:
        largest > REQUEST_BYTES_BOUND
          ? `lower the key and value limits, since a request is at most ${REQUEST_BYTES_BOUND} bytes and a compare-and-swap carries two values`
          : "raise the request limit on all members, or lower the key and value limits",
    });
  }
  for (const [name, of] of [
    ["connectionsPerAddressMax", "connectionsMax"],
    ["adminConnectionsPerAddressMax", "adminConnectionsMax"],
  ] as const) {
    if (!(ports[name] > ports[of])) continue;
    conflicts.push({
      settings: [name, of],
      problem: `${name} (${ports[name]}) exceeds ${of} (${ports[of]})`,
      fix: "lower the per-address limit or raise the total",
    });
  }
  return conflicts;
}
