/** The part of the URL after `#`, such as `queues/mails?state=failed`. Every page has one. */
export interface Route {
  /** The first part names the tab. */
  readonly path: readonly string[];
  readonly params: URLSearchParams;
}

export function currentRoute(): Route {
  const [, path = "", query = ""] = /^#?([^?]*)\??(.*)$/s.exec(location.hash) ?? [];
  return { path: path.split("/").map(decoded), params: new URLSearchParams(query) };
}

/** Returns the link to a page. Parameters that are `undefined` are left out. */
export function hrefOf(
  path: readonly string[],
  params: Readonly<Record<string, string | undefined>> = {},
): string {
  const given = Object.entries(params).filter((one): one is [string, string] => !!one[1]);
  const query = given.length === 0 ? "" : `?${new URLSearchParams(given)}`;
  // A key that another client has written may name a job by half of a surrogate pair.
  const encoded = (part: string) => encodeURIComponent(part.replace(/\p{Surrogate}/gu, "\ufffd"));
  return `#${path.map(encoded).join("/")}${query}`;
}

/** A `%` that starts no escape stands for itself, as in a URL that someone has typed. */
function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}
