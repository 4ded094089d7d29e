/**
 * Describes the shape of a JSON value, as in `members[].id: number`. `null` means currently
 * unknown, so the field may have any type at other times.
 */
export function shapeOf(value: unknown): string[] {
  return [...new Set(factsOf(value, ""))].sort();
}

function factsOf(value: unknown, path: string): string[] {
  const name = path === "" ? "all" : path.replace(/^\./, "");
  if (value === null || typeof value !== "object") {
    return [`${name}: ${value === null ? "null" : typeof value}`];
  }
  if (Array.isArray(value)) {
    return [`${name}: list`, ...value.flatMap((item) => factsOf(item, `${path}[]`))];
  }
  return Object.entries(value).flatMap(([key, item]) => factsOf(item, `${path}.${key}`));
}
