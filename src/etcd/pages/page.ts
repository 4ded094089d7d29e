/** The response to a page request. */
export interface PageAnswer {
  readonly status: number;
  readonly contentType: string;
  readonly body: string;
}

/** Handles a GET request, given its query string. */
export type Page = (query: URLSearchParams) => PageAnswer | Promise<PageAnswer>;

export function jsonPage(body: unknown, status = 200): PageAnswer {
  return { status, contentType: "application/json", body: JSON.stringify(body) };
}

export function textPage(body: string, status = 200): PageAnswer {
  return { status, contentType: "text/plain; charset=utf-8", body };
}
