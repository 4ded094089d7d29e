import type { MemorySize } from "@d-engine/kv";

/** Formats a node's memory capacity as `heap-total`, in bytes, for the handshake. */
export function formatCapacity({ heapBytes, totalBytes }: MemorySize): string {
  return `${heapBytes}-${totalBytes}`;
}

/** Parses a memory capacity. Returns `undefined` if invalid or absent, as from older versions. */
export function parseCapacity(text: unknown): MemorySize | undefined {
  const match = /^([1-9]\d{0,15})-([1-9]\d{0,15})$/.exec(String(text));
  const [heapBytes, totalBytes] = [Number(match?.[1]), Number(match?.[2])];
  return match === null ? undefined : { heapBytes, totalBytes };
}
