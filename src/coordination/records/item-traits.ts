/*
 * An array item that a program has rebuilt is either an edited copy or a replacement, and only its
 * fields can show which. The name of a field says how much its value proves: a list of members keeps
 * `name` through an edit, but `role` also through a replacement.
 */

/** The meanings that a field can have. Those that identify an item come first, surest first. */
export type FieldKind = "id" | "name" | "title" | "reference" | "category" | "other";

/** A value inside an item, at any depth, that is not an object. */
export interface Trait {
  readonly kind: FieldKind;
  readonly value: unknown;
  readonly isNested: boolean;
}

/** The traits of one item, by path, in the order of the paths. */
export type Traits = ReadonlyMap<string, Trait>;

/** The patterns match field names in snake case. The first match decides. */
const kinds: readonly (readonly [FieldKind, RegExp])[] = [
  ["id", /^(_?id|uuid|guid)$/],
  ["name", /^(key|sku|slug|uid|login|e?mail|url|path|host)$/],
  ["name", /^(user|member|account)(_?id)?$/],
  ["name", /^((user|nick|display|full|file|host)_?)?name$/],
  ["title", /^(title|label|text|code)$/],
  ["reference", /_(id|uuid)$/],
  ["category", /^(role|type|kind|status|state)$/],
];
/** Two people often share one part of a name, so the parts count as one trait. */
const namePart = /^(first|last|given|family|sur)_?name$/;
/** Deeper values say little about an item, and a schema's output may have cycles. */
const depthMax = 4;

/** Takes a snapshot of each item that is an object or an array. */
export function traitsOfItems(items: readonly unknown[]): (Traits | undefined)[] {
  return Array.from(items, (item) => {
    if (typeof item !== "object" || item === null) return undefined;
    const traits = new Map<string, Trait>();
    collect(traits, jsonFormOf(item), "", 0, false);
    return traits;
  });
}

function collect(
  traits: Map<string, Trait>,
  container: unknown,
  path: string,
  depth: number,
  isInList: boolean,
): void {
  if (typeof container !== "object" || container === null || depth === depthMax) return;
  const isListed = isInList || Array.isArray(container);
  const isNested = depth > 0;
  const fields = Object.entries(container).sort(([a], [b]) => (a < b ? -1 : 1));
  const hasId = fields.some(([name]) => kindOf(name) === "id");
  const nameParts: unknown[] = [];
  for (const [name, field] of fields) {
    const [value, at] = [jsonFormOf(field), `${path}/${JSON.stringify(name)}`];
    if (value === undefined || value === null) continue;
    if (typeof value === "object") collect(traits, value, at, depth + 1, isListed);
    // The items of an inner list come and go while the outer item stays the same.
    else if (isListed) traits.set(at, { kind: "other", value, isNested });
    else if (isNested) traits.set(at, { kind: nestedKindOf(name, hasId), value, isNested });
    else if (namePart.test(snakeCase(name))) nameParts.push(value);
    else traits.set(at, { kind: kindOf(name), value, isNested });
  }
  if (nameParts.length > 0) traits.set("", { kind: "name", value: nameParts.join("\n"), isNested });
}

function kindOf(name: string): FieldKind {
  const snake = snakeCase(name);
  return kinds.find(([, pattern]) => pattern.test(snake))?.[0] ?? "other";
}

/** `{ user: { id } }` says as much as a field that refers to the user. */
function nestedKindOf(name: string, hasId: boolean): FieldKind {
  const kind = kindOf(name);
  if (kind === "id" || (kind === "name" && !hasId)) return "reference";
  return kind === "category" ? kind : "other";
}

function snakeCase(name: string): string {
  return name.replace(/([a-z\d])([A-Z])/g, "$1_$2").toLowerCase();
}

/** A schema may read a string as a `Date`, which the program then writes as a string again. */
function jsonFormOf(value: unknown): unknown {
  return value instanceof Date ? value.toJSON() : value;
}
