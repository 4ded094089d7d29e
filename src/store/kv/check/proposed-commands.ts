import { BusyMap } from "../../../base/busy-map.ts";
import type { WriteCommand } from "../../../wire/codec/write-command.ts";

/** Total size of the remembered commands. Decoded, they take up to thirty times as much. */
const bytesMax = 256 * 1024;
/** A larger command is mostly values, which cost nothing to decode again. */
const commandBytesMax = 16 * 1024;

/**
 * Keeps the commands that this node has validated until it applies them, so that a leader decodes
 * its own proposals only once. They are found by the identity of their bytes, which must not change.
 *
 * A command that is refused later, or overwritten in the log, is never applied. Everything is
 * therefore forgotten at the size limit.
 */
export class ProposedCommands {
  #commands = new BusyMap<Uint8Array, WriteCommand>();
  #bytes = 0;

  remember(bytes: Uint8Array, command: WriteCommand): void {
    if (bytes.length > commandBytesMax) return;
    if (this.#bytes + bytes.length > bytesMax) {
      this.#commands = new BusyMap();
      this.#bytes = 0;
    }
    this.#commands.set(bytes, command);
    this.#bytes += bytes.length;
  }

  peek(bytes: Uint8Array): WriteCommand | undefined {
    return this.#commands.get(bytes);
  }

  /** Returns the decoded command and forgets it. */
  take(bytes: Uint8Array): WriteCommand | undefined {
    const command = this.#commands.size === 0 ? undefined : this.#commands.get(bytes);
    if (command === undefined) return undefined;
    this.#commands.delete(bytes);
    this.#bytes -= bytes.length;
    return command;
  }
}
