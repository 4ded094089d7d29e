import { vi } from "vitest";

/** Calls a node's console API the way the web page does. */
export async function consoleCall(...call: Parameters<typeof callOnce>) {
  // A test can make calls faster than the console's limit allows. A refused call has no effect.
  const attempt = async () => {
    const answer = await callOnce(...call);
    return !String(answer.body.message).includes("calls per second") && answer;
  };
  return await vi.waitUntil(attempt, { interval: 50, timeout: 30_000 });
}

async function callOnce(
  address: string | undefined,
  path: string,
  fields: object = {},
  headers: Readonly<Record<string, string>> = {},
): Promise<{ readonly status: number; readonly body: Readonly<Record<string, unknown>> }> {
  const response = await fetch(`http://${address}/api/${path}`, {
    method: "POST",
    headers: { "content-type": "application/json", "x-d-engine-console": "1", ...headers },
    body: JSON.stringify(fields),
    // A streaming response is recognized by its content type and never read.
    signal: AbortSignal.timeout(20_000),
  });
  if (response.headers.get("content-type")?.startsWith("text/event-stream")) {
    await response.body?.cancel();
    return { status: response.status, body: {} };
  }
  return { status: response.status, body: (await response.json()) as Record<string, unknown> };
}

export function base64(text: string): string {
  return Buffer.from(text).toString("base64");
}
