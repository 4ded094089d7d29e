/**
 * Without a cluster secret, an instance ID is a member's only credential (`MemberGuard`).
 * Unverified callers get only a prefix, which distinguishes directories but leaves 96 bits to
 * guess.
 */
import type { Greeting } from "./introduction.ts";

const visibleDigits = 8;

/** Abbreviates an instance ID for use in messages. */
export function shortInstanceId(instanceId: string): string {
  return `${instanceId.slice(0, visibleDigits)}...`;
}

/** Masks an instance ID with zeros, for fields where older versions require a well-formed ID. */
export function maskedInstanceId(instanceId: string): string {
  return instanceId.slice(0, visibleDigits).padEnd(instanceId.length, "0");
}

/** Masks the handshake response for a caller that has not proved its membership. */
export function maskedGreeting({ from, knownAs, ...rest }: Greeting): Greeting {
  return {
    ...rest,
    from: {
      ...from,
      instanceId: maskedInstanceId(from.instanceId),
      start: undefined,
      stateHash: undefined,
    },
    voterList: undefined,
    knownAs: knownAs === undefined ? undefined : maskedInstanceId(knownAs),
  };
}
