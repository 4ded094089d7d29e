/**
 * Without a cluster secret, an instance id is a member's only credential (`MemberGuard`). Strangers get a prefix that
 * tells directories apart, and leaves 96 bits to guess.
 */
import type { Greeting } from "./introduction.js";

const visibleDigits = 8;

/** For messages. */
export function shortInstanceId(instanceId: string): string {
  return `${instanceId.slice(0, visibleDigits)}...`;
}

/** For fields in which older versions accept only a well-formed id. */
export function maskedInstanceId(instanceId: string): string {
  return instanceId.slice(0, visibleDigits).padEnd(instanceId.length, "0");
}

/** The greeting for a caller that has not proved that it is a member. */
export function maskedGreeting({ from, knownAs, ...rest }: Greeting): Greeting {
  return {
    ...rest,
    from: { ...from, instanceId: maskedInstanceId(from.instanceId), start: undefined },
    knownAs: knownAs === undefined ? undefined : maskedInstanceId(knownAs),
  };
}
