/*
 * Reads S3's responses. No element in them contains another of the same name, and they use neither
 * CDATA nor prefixes, so they need no XML parser.
 */

const ENTITIES = new Map(Object.entries({ amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" }));

/** Returns the content of each element called `name`, undecoded. */
export function elements(xml: string, name: string): string[] {
  const start = new RegExp(`<${name}(?:\\s[^<>]*)?>`);
  return xml
    .split(`</${name}>`)
    .slice(0, -1)
    .flatMap((part) => part.split(start).slice(1, 2));
}

/** Returns the text of the first element called `name`, or `""` if there is none. */
export function textOf(xml: string, name: string): string {
  const [content = ""] = elements(xml, name);
  return content.replace(/&(#x[\da-f]{1,5}|#\d{1,6}|[a-z]+);/gi, (whole, entity: string) => {
    if (!entity.startsWith("#")) return ENTITIES.get(entity) ?? whole;
    return String.fromCodePoint(Number(`0${entity.slice(1)}`));
  });
}

export function escaped(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
}
