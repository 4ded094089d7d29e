import { decoded, keyLabel, textToBase64 } from "./bytes.ts";
import { element } from "./element.ts";

/** Names a key or prefix in a URL: as text, or as base64 under `NAME64` if it is binary. */
export function keyParam(name: string, key: string | undefined): Readonly<Record<string, string>> {
  if (key === undefined) return {};
  const text = decoded(Uint8Array.fromBase64(key));
  return text === undefined ? { [`${name}64`]: key } : { [name]: text };
}

/** Reads what `keyParam` wrote, as base64. Returns "" if it is missing or invalid. */
export function keyOfParam(params: URLSearchParams, name: string): string {
  const binary = params.get(`${name}64`) ?? "";
  const isValid = /^(?:[\da-z+/]{4})*(?:[\da-z+/]{2}==|[\da-z+/]{3}=)?$/i.test(binary);
  return binary !== "" && isValid ? binary : textToBase64(params.get(name) ?? "");
}

/** Returns the folder that a key or prefix is in. Both are base64. */
export function folderOf(key: string): string {
  const bytes = atob(key);
  return btoa(bytes.slice(0, bytes.lastIndexOf("/") + 1));
}

/** The way from all keys to `prefix`, with a link for each part that `parts` matches. */
export function breadcrumbs(
  prefix: string,
  parts: RegExp,
  linkTo: (prefix: string, label: string) => HTMLElement,
): HTMLElement {
  let path = "";
  const steps = (atob(prefix).match(parts) ?? []).map((part) => {
    path += part;
    return linkTo(btoa(path), keyLabel(btoa(part)));
  });
  const links = [linkTo("", "All keys"), ...steps];
  links.at(-1)?.setAttribute("aria-current", "page");
  return element("nav", { class: "crumbs", "aria-label": "Path" }, ...links);
}
