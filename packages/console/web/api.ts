import type { Refusal } from "../src/api-types.js";

/** An error response from the node; `code` is an `EngineError` code. */
export class ApiError extends Error {
  readonly code: string;
  readonly outcome: Refusal["outcome"];

  constructor({ code, message, outcome }: Refusal) {
    super(message);
    this.code = code;
    this.outcome = outcome;
  }
}

/** The node did not respond at all. */
export class NoAnswer extends Error {
  constructor() {
    super("the server did not respond");
  }
}

const tokenKey = "d-engine.token";

/** The login token, kept for the tab's lifetime. Sent in a header, so other sites cannot use it. */
export const token = {
  get: (): string | null => sessionStorage.getItem(tokenKey),
  set: (value: string): void => sessionStorage.setItem(tokenKey, value),
  forget: (): void => sessionStorage.removeItem(tokenKey),
};

const urlTokenKey = "d-engine.console-token";

/**
 * Keeps the token from the URL that `d-engine console` prints, and removes it from the address bar.
 * Returns whether the URL had one.
 */
export function takeUrlToken(): boolean {
  const [, given] = /^#token=([\w-]+)$/.exec(location.hash) ?? [];
  if (given === undefined) return false;
  sessionStorage.setItem(urlTokenKey, given);
  history.replaceState(null, "", location.pathname);
  return true;
}

/** @throws ApiError, NoAnswer */
export async function call<Answer>(path: string, fields: object = {}): Promise<Answer> {
  const response = await send(path, fields);
  return (await response.json()) as Answer;
}

/** Sends an API call and returns the response with its body unread. */
export async function send(path: string, fields: object, signal?: AbortSignal): Promise<Response> {
  const known = token.get();
  const urlToken = sessionStorage.getItem(urlTokenKey);
  let response: Response;
  try {
    response = await fetch(`/api/${path}`, {
      method: "POST",
      headers: {
        "content-type": "application/json",
        "x-d-engine-console": "1",
        ...(urlToken === null ? {} : { "x-d-engine-console-token": urlToken }),
        ...(known === null ? {} : { authorization: `Bearer ${known}` }),
      },
      body: JSON.stringify(fields),
      credentials: "omit",
      cache: "no-store",
      ...(signal === undefined ? {} : { signal }),
    });
  } catch (error) {
    if (signal?.aborted) throw error;
    throw new NoAnswer();
  }
  if (response.ok) return response;
  const refusal = await response.json().catch(() => undefined);
  if (refusal === undefined) throw new NoAnswer();
  throw new ApiError(refusal as Refusal);
}
