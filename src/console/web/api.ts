import type { Refusal } from "../api-types.ts";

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

/** Whether the login of the application that serves the page has ended. Only a reload renews it. */
export let isLoggedOut = false;

export const LOGGED_OUT = "Your login to the application has ended";

/** The console's path, without a trailing slash. */
const basePath = location.pathname.replace(/\/$/, "");

/** A slash if the application redirects paths that lack one. The first call finds out. */
let pathEnd: "" | "/" | undefined;

/** Several consoles may share an origin, and with it the session storage. */
const tokenKey = `d-engine.token${basePath}`;

/** The login token, kept for the tab's lifetime. Sent in a header, so other sites cannot use it. */
export const token = {
  get: (): string | null => sessionStorage.getItem(tokenKey),
  set: (value: string): void => sessionStorage.setItem(tokenKey, value),
  forget: (): void => sessionStorage.removeItem(tokenKey),
};

const urlTokenKey = `d-engine.console-token${basePath}`;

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
  // With HTTP Basic, each further call would make the browser ask for the password.
  if (isLoggedOut) throw loggedOut();
  const known = token.get();
  const urlToken = sessionStorage.getItem(urlTokenKey);
  let response: Response;
  try {
    // The page's URL may have a user and password, which `fetch` refuses.
    response = await fetch(`${location.origin}${basePath}/api/${path}${pathEnd ?? ""}`, {
      method: "POST",
      headers: {
        "content-type": "application/json",
        "x-d-engine-console": "1",
        ...(urlToken === null ? {} : { "x-d-engine-console-token": urlToken }),
        ...(known === null ? {} : { authorization: `Bearer ${known}` }),
      },
      body: JSON.stringify(fields),
      credentials: "same-origin",
      redirect: "manual",
      // With the page's `no-referrer`, some browsers would send `Origin: null`.
      referrerPolicy: "same-origin",
      cache: "no-store",
      ...(signal === undefined ? {} : { signal }),
    });
  } catch (error) {
    if (signal?.aborted) throw error;
    throw new NoAnswer();
  }
  if (pathEnd === undefined) {
    // The first call only reads the session, so it is safe to repeat.
    pathEnd = response.type === "opaqueredirect" ? "/" : "";
    if (pathEnd === "/") return await send(path, fields, signal);
  }
  const isPage = response.headers.get("content-type")?.startsWith("text/html");
  if (response.ok && !isPage) return response;
  throw await errorOf(response);
}

/** The response may come from the application or a proxy instead of the console. */
async function errorOf(response: Response): Promise<Error> {
  const { ok, status, type } = response;
  const body: Partial<Refusal> | null = await response.json().catch(() => null);
  if (body?.outcome === "rejected" || body?.outcome === "unknown") {
    return new ApiError(body as Refusal);
  }
  if (ok || status === 401 || type === "opaqueredirect") {
    isLoggedOut = true;
    return loggedOut();
  }
  if (status >= 500) return new NoAnswer();
  const hint = status === 403 ? "; if your login has ended, reload the page" : "";
  const message = `the server in front of the console refused the request with status ${status}${hint}`;
  return new ApiError({ code: "REFUSED", message, outcome: "rejected" });
}

function loggedOut(): ApiError {
  return new ApiError({ code: "LOGGED_OUT", message: LOGGED_OUT, outcome: "rejected" });
}
