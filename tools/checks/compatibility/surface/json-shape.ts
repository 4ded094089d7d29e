/**
 * What programs can rely on in a value of JSON: `members[].id: number`. `null` is what is not known at this
 * moment, and may be of any type at another.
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
