import type { ServedCall } from "./served-call.ts";

/**
 * Sends one message made of chunks that many calls can share, so that a large message is in memory
 * only once. The chunks are copied only if the transport cannot send them separately.
 */
export function sendPieces(
  call: ServedCall,
  pieces: readonly Uint8Array[],
  taken: () => void,
): void {
  if (call.sendPieces === undefined) call.send(joined(pieces), taken);
  else call.sendPieces(pieces, taken);
}

function joined(pieces: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(pieces.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const piece of pieces) {
    bytes.set(piece, at);
    at += piece.length;
  }
  return bytes;
}
