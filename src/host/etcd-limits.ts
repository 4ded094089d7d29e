import { EngineError } from "../base/errors.ts";
import { integer, problemOf } from "../base/settings/setting-rule.ts";
import type { EtcdLimits } from "../etcd/index.ts";
import { ENGINE_DEFAULTS, type EngineSettingsInput } from "../member/server/settings/options.ts";
import { ENGINE_RULES } from "../member/server/settings/setting-rules.ts";
import { callCapacity } from "../member/server/wire/call-memory.ts";
import { REQUEST_OVERHEAD_BYTES } from "../member/server/wire/message-sizes.ts";
import type { PortConfig } from "./node-port.ts";

type Settings = Pick<PortConfig, "etcd" | "etcdTxnOpsMax" | "etcdRequestBytesMax"> &
  Pick<
    EngineSettingsInput,
    | "keyBytesMax"
    | "valueBytesMax"
    | "txnOperationsMax"
    | "requestBytesMax"
    | "segmentBytes"
    | "answerBytesMax"
  >;

const MIB = 1024 * 1024;

/** etcd's defaults for `--max-txn-ops` and `--max-request-bytes`, and its largest response. */
const ETCD_DEFAULTS: EtcdLimits = {
  txnOpsMax: 128,
  requestBytesMax: 1.5 * MIB,
  answerBytesMax: 2 ** 31 - 1,
};

/** The valid values of the etcd API's limits. */
export const ETCD_LIMIT_RULES = {
  etcdTxnOpsMax: integer(1, 1_000_000),
  etcdRequestBytesMax: integer(1, 256 * MIB),
} as const;

/**
 * Returns the etcd API's limits, or `undefined` if the API is off. A limit that is not set follows
 * the store's, if that was set.
 *
 * @throws EngineError `INVALID_REQUEST` if a limit is out of range
 */
export function etcdLimitsOf(settings: Settings): EtcdLimits | undefined {
  for (const name of ["etcdTxnOpsMax", "etcdRequestBytesMax"] as const) {
    const value = settings[name];
    const problem = value === undefined ? undefined : problemOf(ETCD_LIMIT_RULES[name], value);
    if (problem !== undefined) throw new EngineError("INVALID_REQUEST", `${name} ${problem}`);
  }
  if (!settings.etcd) return undefined;
  const { valueBytesMax = 0, requestBytesMax = 0 } = settings;
  const raised = [
    valueBytesMax > ETCD_DEFAULTS.requestBytesMax ? valueBytesMax + REQUEST_OVERHEAD_BYTES : 0,
    requestBytesMax > ENGINE_DEFAULTS.requestBytesMax
      ? requestBytesMax - REQUEST_OVERHEAD_BYTES
      : 0,
  ];
  return {
    txnOpsMax: settings.etcdTxnOpsMax ?? settings.txnOperationsMax ?? ETCD_DEFAULTS.txnOpsMax,
    requestBytesMax:
      settings.etcdRequestBytesMax ?? Math.max(ETCD_DEFAULTS.requestBytesMax, ...raised),
    answerBytesMax: settings.answerBytesMax ?? ETCD_DEFAULTS.answerBytesMax,
  };
}

/** With the etcd API on, fills in unset limits so that the node accepts what etcd would. */
export function withEtcdDefaults<Given extends Settings>(settings: Given): Given {
  if (!settings.etcd) return settings;
  const { etcdTxnOpsMax = 0, etcdRequestBytesMax = ETCD_DEFAULTS.requestBytesMax } = settings;
  const valueBytesMax = settings.valueBytesMax ?? etcdRequestBytesMax;
  // Longer keys must not conflict with a request or segment size that was chosen for short ones.
  const room = Math.min(settings.requestBytesMax ?? Infinity, settings.segmentBytes ?? Infinity);
  const withoutKey = 2 * valueBytesMax + REQUEST_OVERHEAD_BYTES;
  const keyBytesMax =
    settings.keyBytesMax ??
    clamp(room - withoutKey, ENGINE_DEFAULTS.keyBytesMax, maxOf("keyBytesMax"));
  const commandBytes = Math.ceil((keyBytesMax + withoutKey) / MIB) * MIB;
  // A watch without a stream of its own needs less than half the memory of a call.
  const watches = 2 * callCapacity();
  const defaults = {
    keyBytesMax,
    valueBytesMax,
    // etcd's limit applies to each branch, ours to both together.
    txnOperationsMax: atLeastDefault("txnOperationsMax", 2 * etcdTxnOpsMax),
    requestBytesMax: atLeastDefault("requestBytesMax", commandBytes),
    segmentBytes: atLeastDefault("segmentBytes", commandBytes),
    // Kubernetes reads up to ten minutes of history.
    historyEventsMax: 1_000_000,
    historyBytesMax: 512 * MIB,
    // etcd limits none of these, and its Java client opens a stream for each watch. The node
    // refuses calls for lack of memory long before a client would have to queue them.
    callsPerConnectionMax: maxOf("callsPerConnectionMax"),
    watchesPerConnectionMax: atLeastDefault("watchesPerConnectionMax", watches / 2),
    watchesMax: atLeastDefault("watchesMax", watches),
  };
  const given = Object.entries(settings).filter(([, value]) => value !== undefined);
  return { ...defaults, ...Object.fromEntries(given) } as unknown as Given;
}

type Limit =
  | "keyBytesMax"
  | "txnOperationsMax"
  | "requestBytesMax"
  | "segmentBytes"
  | "callsPerConnectionMax"
  | "watchesPerConnectionMax"
  | "watchesMax";

function atLeastDefault(name: Limit, wanted: number): number {
  return clamp(wanted, ENGINE_DEFAULTS[name], maxOf(name));
}

function maxOf(name: Limit): number {
  const rule = ENGINE_RULES[name];
  return "max" in rule ? rule.max : Infinity;
}

/** Returns `min` for an invalid value too, which is reported under the setting that caused it. */
function clamp(value: number, min: number, max: number): number {
  return value > min ? Math.min(Math.floor(value), max) : min;
}
