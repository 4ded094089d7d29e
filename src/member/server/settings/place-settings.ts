import { integer, type SettingRules, shownSetting } from "../../../base/settings/setting-rule.ts";
import type { RaftOptions, SettingConflict } from "../../../raft/options.ts";

/** Settings for a member's failure domain and for replacing lost members. */
export interface PlaceSettings {
  /**
   * This node's failure domain, such as `"eu-west-1a"`. Up to 64 printable ASCII characters; shared
   * with the other members.
   */
  readonly zone: string;
  /**
   * How long a member must be unreachable, in milliseconds, before a node with the same id and an
   * empty data directory may replace it, or a waiting learner may take its place as a voter. 0
   * disables automatic replacement. Any other value must be at least 1000 and at least twice
   * `electionTimeoutMs`.
   */
  readonly replaceAfterMs: number;
}

export const PLACE_DEFAULTS: PlaceSettings = Object.freeze({ zone: "", replaceAfterMs: 0 });

const weekMs = 7 * 24 * 3_600_000;

export const PLACE_RULES: SettingRules<Omit<PlaceSettings, "zone">> = {
  replaceAfterMs: integer(0, weekMs),
};

/** Describes a valid zone. Follows "must be" in error messages. */
export const ZONE_DEMAND =
  "a string of at most 64 printable ASCII characters with no leading or trailing spaces";

/** Zones are sent in gRPC headers, which only carry printable ASCII unchanged. */
export function isZone(value: unknown): value is string {
  return typeof value === "string" && /^(?:[!-~](?:[ -~]{0,62}[!-~])?)?$/.test(value);
}

/** @returns an error message if the zone is invalid */
export function zoneProblem(value: unknown): string | undefined {
  return isZone(value) ? undefined : `zone must be ${ZONE_DEMAND}, got ${shownSetting(value)}`;
}

/** Ensures that a member is not considered lost in the time that a restart or an election takes. */
export function placeConflicts(
  { replaceAfterMs = 0 }: Partial<PlaceSettings>,
  { electionTimeoutMs }: Pick<RaftOptions, "electionTimeoutMs">,
): SettingConflict[] {
  const least = Math.max(1_000, 2 * electionTimeoutMs);
  if (replaceAfterMs === 0 || !(replaceAfterMs < least)) return [];
  return [
    {
      settings: ["replaceAfterMs", "electionTimeoutMs"],
      problem:
        `replaceAfterMs (${replaceAfterMs}) must be 0, or at least ${least}, the greater of ` +
        `one second and twice electionTimeoutMs (${electionTimeoutMs})`,
      fix: "raise it, or set it to 0 to replace members only manually",
    },
  ];
}
