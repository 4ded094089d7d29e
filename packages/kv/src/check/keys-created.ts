import { keyToString, type TxnOperation, type WriteCommand } from "@d-engine/codec";

/**
 * Returns the keys that a command may create, which count against the key limit, as one-byte
 * strings.
 */
export function keysCreated(command: WriteCommand | TxnOperation): string[] {
  switch (command.kind) {
    case "put":
      // A put that keeps the existing lease or value never creates a key.
      if (command.keepLease === true || command.keepValue === true) return [];
      return [keyToString(command.key)];
    case "compareAndSwap":
      return [keyToString(command.key)];
    case "txn":
      return [...command.success, ...command.failure].flatMap(keysCreated);
    default:
      return [];
  }
}
