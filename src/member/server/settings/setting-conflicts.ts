import { type RaftOptions, raftConflicts, type SettingConflict } from "../../../raft/options.ts";
import type { KvLimits } from "../../../store/kv/limits.ts";
import { type BackupSettings, backupConflicts } from "../../backup/targets/backup-settings.ts";
import type { DriverOptions } from "../../node/driver/options.ts";
import { type SecuritySettings, securityConflicts } from "../security/security-settings.ts";
import { type PortSettings, portConflicts } from "../wire/port-settings.ts";
import { type PlaceSettings, placeConflicts } from "./place-settings.ts";
import type { StorageSettings } from "./setting-rules.ts";

/** A generous allowance for command, entry and batch framing and the segment header. */
const commandOverheadBytes = 4096;

/** Finds conflicts between settings that are each valid on their own. */
export function settingConflicts(
  settings: RaftOptions &
    DriverOptions &
    KvLimits &
    StorageSettings &
    SecuritySettings &
    PortSettings &
    BackupSettings &
    Partial<PlaceSettings>,
): SettingConflict[] {
  return [
    ...raftConflicts(settings),
    ...logConflicts(settings, settings),
    ...segmentConflicts(settings, settings),
    ...securityConflicts(settings),
    ...portConflicts(settings, settings),
    ...placeConflicts(settings, settings),
    ...backupConflicts(settings),
  ];
}

/** Checks that the largest command fits in a log segment. If not, it would crash the node. */
export function segmentConflicts(
  { keyBytesMax, valueBytesMax }: KvLimits,
  { segmentBytes }: StorageSettings,
): SettingConflict[] {
  // A compare-and-swap carries two values.
  const largest = keyBytesMax + 2 * valueBytesMax + commandOverheadBytes;
  if (!(largest > segmentBytes)) return [];
  return [
    {
      settings: ["segmentBytes", "keyBytesMax", "valueBytesMax"],
      problem:
        `segmentBytes (${segmentBytes}) must hold the largest command, which is ${largest} ` +
        "bytes given keyBytesMax and valueBytesMax",
      fix: "raise the segment size, or lower the key and value limits",
    },
  ];
}

/** Checks that a full log can shrink. Purging requires a snapshot and frees only whole segments. */
export function logConflicts(
  { logBytesMax, logTailBytes, snapshotLogBytes }: DriverOptions,
  { segmentBytes }: StorageSettings,
): SettingConflict[] {
  const least = logTailBytes + snapshotLogBytes + 4 * segmentBytes;
  if (!(logBytesMax < least)) return [];
  return [
    {
      settings: ["logBytesMax", "logTailBytes", "snapshotLogBytes", "segmentBytes"],
      problem:
        `logBytesMax (${logBytesMax}) must be at least logTailBytes + snapshotLogBytes + 4 ` +
        `segments (segmentBytes), which is ${least}`,
      fix: "raise the log limit, or lower the other settings",
    },
  ];
}

/** Returns startup warnings for settings that are valid but probably a mistake. */
export function settingAdvice(
  { keyBytesMax, valueBytesMax }: Pick<KvLimits, "keyBytesMax" | "valueBytesMax">,
  { answerBytesMax }: Pick<PortSettings, "answerBytesMax">,
): string[] {
  if (keyBytesMax + valueBytesMax <= answerBytesMax) return [];
  return [
    `values of up to ${valueBytesMax} bytes (valueBytesMax) can be written, but responses ` +
      `are limited to ${answerBytesMax} bytes (answerBytesMax); raise that limit on all ` +
      "nodes and clients",
  ];
}
