import type { Message } from "@d-engine/core";

/** Formats a message for the trace. */
export function describeMessage(from: number, message: Message): string {
  const rest: Record<string, unknown> = { ...message };
  delete rest.kind;
  if (message.kind === "appendEntries") {
    rest.entries = message.entries.map(({ term, index }) => `${term}/${index}`);
  }
  if (message.kind === "installSnapshot") {
    rest.chunks = message.chunks.map(({ sequence }) => sequence);
  }
  return `from ${from} ${JSON.stringify(rest)}`;
}
