import { send } from "./api.ts";

export type Listeners = Readonly<Record<string, (data: never) => void>>;

/**
 * Reads server-sent events until the stream ends. `EventSource` cannot be used because it cannot
 * send our CSRF and authorization headers.
 */
export async function readEvents(
  path: string,
  fields: object,
  listeners: Listeners,
  signal: AbortSignal,
): Promise<void> {
  const response = await send(path, fields, signal);
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  while (reader !== undefined) {
    const { done, value } = await reader.read();
    if (done) return;
    const messages = (rest + value).split("\n\n");
    rest = messages.pop() ?? "";
    for (const message of messages) deliver(message, listeners);
  }
}

function deliver(message: string, listeners: Listeners): void {
  // JSON may contain U+2028, which `.` matches only with the `s` flag.
  const [, event = "", data = "null"] = /^event: (\w+)\ndata: (.*)$/s.exec(message) ?? [];
  listeners[event]?.(JSON.parse(data) as never);
}
