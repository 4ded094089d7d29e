import { KV_NAMESPACE } from "./namespaces.ts";

/** Size of an event's key in a snapshot. */
export const eventKeyBytes = 13;

/** Writes an event's key: its revision and its index within that revision. */
export function writeEventKey(target: Uint8Array, revision: number, place: number): void {
  target[0] = KV_NAMESPACE.event;
  putBigEndian32(target, 1, Math.floor(revision / 2 ** 32));
  putBigEndian32(target, 5, revision);
  putBigEndian32(target, 9, place);
}

/** Creating a `DataView` would take longer than encoding the rest of the event. */
function putBigEndian32(target: Uint8Array, at: number, value: number): void {
  for (let i = 0; i < 4; i++) target[at + i] = value >>> (24 - 8 * i);
}

/** Parses an event's key, which must be `eventKeyBytes` long. */
export function readEventKey(key: Uint8Array): { revision: number; place: number } {
  const view = new DataView(key.buffer, key.byteOffset, eventKeyBytes);
  return { revision: view.getUint32(1) * 2 ** 32 + view.getUint32(5), place: view.getUint32(9) };
}
