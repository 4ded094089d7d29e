import { vi } from "vitest";

/** Calls a node's console API the way the web page does, and leaves the response unread. */
export async function consoleFetch(
  address: string | undefined,
  path: string,
  fields: object = {},
  headers: Readonly<Record<string, string>> = {},
): Promise<Response> {
  // A test can make calls faster than the console's limit allows. A refused call has no effect.
  const attempt = async () => {
    const response = await fetch(`http://${address}/api/${path}`, {
      method: "POST",
      headers: { "content-type": "application/json", "x-d-engine-console": "1", ...headers },
      body: JSON.stringify(fields),
      signal: AbortSignal.timeout(20_000),
    });
    if (response.status !== 429) return response;
    const text = await response.text();
    return !text.includes("calls per second") && new Response(text, response);
  };
  return await vi.waitUntil(attempt, { interval: 50, timeout: 30_000 });
}

/** Like `consoleFetch`, but parses the response. A stream is canceled instead. */
export async function consoleCall(
  ...call: Parameters<typeof consoleFetch>
): Promise<{ readonly status: number; readonly body: Readonly<Record<string, unknown>> }> {
  const response = await consoleFetch(...call);
  if (response.headers.get("content-type")?.startsWith("text/event-stream")) {
    await response.body?.cancel();
    return { status: response.status, body: {} };
  }
  return { status: response.status, body: (await response.json()) as Record<string, unknown> };
}

export function base64(text: string): string {
  return Buffer.from(text).toString("base64");
}
