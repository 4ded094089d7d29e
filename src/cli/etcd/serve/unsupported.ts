import type { EtcdFlags } from "./etcd-flags.ts";
import { isIgnoredFlag, UNSUPPORTED_FLAGS } from "./flag-table.ts";

/** A password check costs about as much as bcrypt at this cost, which is etcd's default. */
const bcryptCost = 10;

/**
 * Stops the start if a flag asks for something that the node would not do. Returns the flags that
 * are safe to ignore.
 *
 * @throws ConfigError
 */
export function refuseUnsupported(flags: EtcdFlags, isNew: boolean): readonly string[] {
  const ignored: string[] = [];
  for (const [name, { key, value }] of flags.given) {
    if (isIgnoredFlag(name)) ignored.push(key);
    const unsupported = UNSUPPORTED_FLAGS[name];
    if (unsupported === undefined || !value || value === "off") continue;
    if (unsupported.isForBootstrap && !isNew) ignored.push(key);
    else throw flags.error(name, "is not supported", unsupported.fix);
  }
  if ((flags.get("auth-token") ?? "simple") !== "simple") {
    const fix = "remove it; d-engine signs its own tokens, which all members accept";
    throw flags.error("auth-token", 'supports only "simple"', fix);
  }
  if ((flags.get("bcrypt-cost") ?? 0) > bcryptCost) {
    const fix = "remove it; d-engine hashes passwords with scrypt, at a fixed cost";
    throw flags.error("bcrypt-cost", `cannot be above ${bcryptCost}`, fix);
  }
  return ignored;
}
