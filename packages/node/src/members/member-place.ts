import { type CallHeaders, parseHostPort, type ReceivedHeaders } from "@d-engine/rpc";
import type { Place } from "../driver/membership/system-command.js";

const addressKey = "x-d-engine-address";
const zoneKey = "x-d-engine-zone";
/** Characters of a host name and a port, and of a label in its encoded form. */
const textMax = 512;

/** Nothing for a member that others cannot call. */
export function placeHeaders({ address, zone }: Partial<Place>): CallHeaders {
  if (address === undefined) return {};
  // Headers carry ASCII only.
  return { [addressKey]: address, ...(zone ? { [zoneKey]: encodeURIComponent(zone) } : {}) };
}

/** Nothing of what is malformed or missing: older versions do not say where they are. */
export function readPlace(headers: ReceivedHeaders): Partial<Place> {
  const address = hostPortOf(headers.get(addressKey)[0]);
  if (address === undefined) return {};
  return { address, zone: labelOf(headers.get(zoneKey)[0]) };
}

/** Whether two addresses are one: names of hosts are written in capitals, too. */
export function isSameAddress(one: string, other: string): boolean {
  return one.toLowerCase() === other.toLowerCase();
}

/** In its canonical form; `undefined` for what is no address. */
export function hostPortOf(text: unknown): string | undefined {
  if (typeof text !== "string" || text.length > textMax) return undefined;
  try {
    return parseHostPort(text).text;
  } catch {
    return undefined;
  }
}

function labelOf(text: unknown): string {
  if (typeof text !== "string" || text.length > textMax) return "";
  try {
    return decodeURIComponent(text);
  } catch {
    return "";
  }
}
