import type { DirectoryRepair } from "../../../store/storage/repair/directory-repair.ts";
import { CodecError } from "../../../wire/codec/codec-error.ts";
import { decodeWriteCommand } from "../../../wire/codec/write-command-decoder.ts";
import { isSystemCommand } from "../../node/driver/membership/system-command.ts";
import type { NewestState } from "./load-newest.ts";

/** While authentication is on, every such command names its writer. */
const clientKinds: ReadonlySet<string> = new Set(["put", "delete", "txn"]);

/**
 * Whether a repair must turn authentication on, because the store may have required it in writes
 * that are lost. The log decides. If it says nothing, only a store without its root is in doubt.
 */
export async function needsLogins(repair: DirectoryRepair, loaded: NewestState): Promise<boolean> {
  const { store, meta } = loaded.state;
  if (store === undefined || store.auth.enabled || repair.findings.damages.length === 0)
    return false;
  let isOn = loaded.affected?.isRootLost === true;
  for await (const entries of repair.everyEntry()) {
    for (const { index, payload } of entries) {
      if (payload.kind !== "command" || isSystemCommand(payload.command)) continue;
      const isLost = index > meta.lastIncluded.index || loaded.affected?.isRootLost;
      if (isLost) isOn = loginsAfter(payload.command) ?? isOn;
    }
  }
  // The end of a damaged log may have turned it on.
  return isOn || (loaded.affected?.isRootLost === true && repair.findings.log.damages.length > 0);
}

/** Whether authentication was on after a command, if the command shows that. */
function loginsAfter(bytes: Uint8Array): boolean | undefined {
  try {
    const command = decodeWriteCommand(bytes);
    if (command.kind === "auth" && ["enable", "disable"].includes(command.change))
      return command.change === "enable";
    if (!clientKinds.has(command.kind)) return undefined;
    return "identity" in command && command.identity !== undefined;
  } catch (error) {
    if (error instanceof CodecError) return undefined;
    throw error;
  }
}
