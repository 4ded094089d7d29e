import type { CallHeaders, ReceivedHeaders } from "../../../wire/rpc/call-types.ts";
import { parseHostPort } from "../../../wire/rpc/endpoints.ts";
import { type Place, placeOf } from "../driver/membership/system-command.ts";

const addressKey = "x-d-engine-address";
const zoneKey = "x-d-engine-zone";
const profileKey = "x-d-engine-profile";
/** Maximum length of a profile after `encodeURIComponent`. */
export const PROFILE_CHARS_MAX = 3_000;
/** Maximum length of an address or an encoded zone. */
const textMax = 512;

/** Encodes the address and zone as headers. Empty for a member without an address. */
export function placeHeaders({ address, zone, profile }: Partial<Place>): CallHeaders {
  if (address === undefined) return {};
  // Header values must be ASCII.
  return {
    [addressKey]: address,
    ...(zone ? { [zoneKey]: encodeURIComponent(zone) } : {}),
    ...(profile ? { [profileKey]: encodeURIComponent(profile) } : {}),
  };
}

/** Parses the address and zone, ignoring malformed or missing values. */
export function readPlace(headers: ReceivedHeaders): Partial<Place> {
  const address = hostPortOf(headers.get(addressKey)[0]);
  if (address === undefined) return {};
  const profile = labelOf(headers.get(profileKey)[0], PROFILE_CHARS_MAX);
  return placeOf(address, labelOf(headers.get(zoneKey)[0], textMax), profile);
}

/** Compares addresses case-insensitively, as host names require. */
export function isSameAddress(one: string, other: string): boolean {
  return one.toLowerCase() === other.toLowerCase();
}

/** Returns the canonical `host:port`, or `undefined` if `text` is not a valid address. */
export function hostPortOf(text: unknown): string | undefined {
  if (typeof text !== "string" || text.length > textMax) return undefined;
  try {
    return parseHostPort(text).text;
  } catch {
    return undefined;
  }
}

function labelOf(text: unknown, charsMax: number): string {
  if (typeof text !== "string" || text.length > charsMax) return "";
  try {
    return decodeURIComponent(text);
  } catch {
    return "";
  }
}
