/*
 * A schema strips the fields that it does not know, such as those that a newer version of the program
 * wrote. Writing back what was read would delete them. So a read builds a tree of the stripped fields,
 * in the shape of the value that the program got. A write carries that tree over to the shape of the
 * new value, and puts the fields back.
 */
import { type Traits, traitsOfItems } from "./item-traits.ts";
import { pairEditedItems } from "./pair-edited-items.ts";
import { type Marks, marksOf, mayBeSame, pairItems } from "./pair-items.ts";

/** The stripped fields of one object or array, and of everything inside it. */
interface Shadow {
  readonly marks: Marks;
  readonly fields: ReadonlyMap<string, unknown>;
  /** By field name or index. */
  readonly inside: ReadonlyMap<string, Shadow>;
  /** Set for an array. */
  readonly length: number | undefined;
  /** The items of an array as the program had them. Empty for an object. */
  readonly items: readonly (Traits | undefined)[];
}

type Container = Record<string, unknown>;

/**
 * Returns `json` with the stripped fields whose path `isKept` accepts. All items of an array share
 * one path.
 */
export type Restore = (json: string, isKept: (path: string) => boolean) => string;

/** The fields that a schema has stripped from the records that one transaction has read. */
export class UnseenFields {
  readonly #byKey = new Map<string, Shadow>();
  /** Recognizes an object that was read, wherever the program has moved it. */
  readonly #byObject = new Map<unknown, Shadow>();
  readonly #onDoubt: (key: string) => void;

  /** `onDoubt` is called if an array item may have lost its fields because it was not recognized. */
  constructor(onDoubt: (key: string) => void) {
    this.#onDoubt = onDoubt;
  }

  /** Must be called before the program gets `seen`, which it may change in place. */
  note(key: string, stored: unknown, seen: unknown): void {
    if (isContainer(stored) && lacksFields(stored, seen)) {
      this.#byKey.set(key, this.#shadowOf(stored, seen));
    } else this.forget(key);
  }

  forget(key: string): void {
    this.#byKey.delete(key);
  }

  /** Notes that `value` is written to `key`. Returns `undefined` if there is nothing to restore. */
  written(key: string, value: unknown): Restore | undefined {
    const isNeeded = this.#byKey.has(key) || this.#byObject.size > 0;
    if (!isNeeded || !isContainer(value)) return undefined;
    const shadow = this.#carry(this.#byKey.get(key), value, () => this.#onDoubt(key));
    this.#byKey.set(key, shadow);
    return (json, isKept) => {
      const stored: unknown = JSON.parse(json);
      if (!isContainer(stored)) return json;
      // The schema may have given the value another shape, for example by sorting an array.
      fill(this.#carry(shadow, stored, undefined), stored, "", isKept);
      return JSON.stringify(stored);
    };
  }

  #shadowOf(stored: Container, seen: unknown): Shadow {
    const isAlike = isContainer(seen) && Array.isArray(seen) === Array.isArray(stored);
    const shape = isAlike ? seen : stored;
    const fields = new Map<string, unknown>();
    const inside = new Map<string, Shadow>();
    const descend = (from: string | number, to: string): void => {
      const part = stored[from];
      if (isContainer(part)) inside.set(to, this.#shadowOf(part, isAlike ? seen[to] : undefined));
    };
    if (Array.isArray(stored)) {
      const pairs = pairItems(itemMarks(stored), itemMarks(shape as unknown as unknown[]));
      for (const [to, from] of pairs) descend(from, String(to));
    } else {
      for (const [name, field] of Object.entries(stored)) {
        if (!isAlike || !Object.hasOwn(seen, name)) fields.set(name, field);
        descend(name, name);
      }
    }
    const items = Array.isArray(shape) ? traitsOfItems(shape) : [];
    const shadow = { marks: marksOf(shape), fields, inside, length: lengthOf(shape), items };
    if (isAlike) this.#byObject.set(seen, shadow);
    return shadow;
  }

  /**
   * Returns the shadow of `given`, which takes the place of the value that `replaced` belongs to.
   * `onDoubt` is set if the program has made `given`, and `undefined` if the schema has.
   */
  #carry(
    replaced: Shadow | undefined,
    given: Container,
    onDoubt: (() => void) | undefined,
  ): Shadow {
    const value: Container = typeof given.toJSON === "function" ? Object(given.toJSON()) : given;
    const known = this.#byObject.get(given) ?? replaced;
    const isAlike = (known?.length !== undefined) === Array.isArray(value);
    const shadow = isAlike ? known : undefined;
    const items = Array.isArray(value) && onDoubt ? traitsOfItems(value) : [];
    const earlier =
      shadow && Array.isArray(value)
        ? this.#itemsOf(shadow, value, items, onDoubt)
        : shadow?.inside;
    const inside = new Map<string, Shadow>();
    for (const [name, part] of Object.entries(value)) {
      if (!isContainer(part)) continue;
      const old = earlier?.get(name);
      const isSame = old !== undefined && mayBeSame(old.marks, marksOf(part));
      inside.set(name, this.#carry(isSame ? old : undefined, part, onDoubt));
    }
    const isRemoved = (name: string) => Object.hasOwn(value, name) && value[name] === undefined;
    const fields = new Map([...(shadow?.fields ?? [])].filter(([name]) => !isRemoved(name)));
    const carried = { marks: marksOf(value), fields, inside, length: lengthOf(value), items };
    // A second write of the record must find this object among those of the first.
    if (this.#byObject.has(given)) this.#byObject.set(given, carried);
    return carried;
  }

  /** Finds the shadows of the items that are copies of earlier ones, by their new index. */
  #itemsOf(
    shadow: Shadow,
    items: readonly unknown[],
    traits: readonly (Traits | undefined)[],
    onDoubt: (() => void) | undefined,
  ): Map<string, Shadow> {
    const stayed = new Set(items.map((item) => this.#byObject.get(item)));
    const gone = Array.from({ length: shadow.length! }, (_, at) => {
      const old = shadow.inside.get(String(at));
      return stayed.has(old) ? undefined : old;
    });
    const added = itemMarks(items.map((item) => (this.#byObject.has(item) ? undefined : item)));
    const found = new Map<string, Shadow>();
    const pairs = onDoubt
      ? pairEditedItems(
          { items: shadow.items, isOpen: (at) => gone[at] !== undefined },
          { items: traits, isOpen: (at) => added[at] !== undefined },
        )
      : pairItems(
          gone.map((old) => old?.marks),
          added,
        );
    for (const [to, from] of pairs) {
      found.set(String(to), gone[from]!);
      gone[from] = added[to] = undefined;
    }
    const mayBeLost = gone.some((old) => old && old.marks.id === undefined && hasFields(old));
    if (mayBeLost && added.some(Boolean)) onDoubt?.();
    return found;
  }
}

function fill(
  { fields, inside, length }: Shadow,
  value: Container,
  path: string,
  isKept: (path: string) => boolean,
): void {
  const pathOf = (name: string) => `${path}/${length === undefined ? JSON.stringify(name) : "*"}`;
  for (const [name, shadow] of inside) fill(shadow, value[name] as Container, pathOf(name), isKept);
  for (const [name, field] of fields) {
    if (Object.hasOwn(value, name) || !isKept(pathOf(name))) continue;
    // An assignment would set the prototype if the name is `__proto__`.
    Object.defineProperty(value, name, { value: field, enumerable: true });
  }
}

/** A quick test that spares most records the rest. */
function lacksFields(stored: Container, seen: unknown): boolean {
  return Object.entries(stored).some(([name, part]) => {
    if (!isContainer(seen) || !Object.hasOwn(seen, name)) return true;
    return isContainer(part) && lacksFields(part, seen[name]);
  });
}

function hasFields({ fields, inside }: Shadow): boolean {
  return fields.size > 0 || [...inside.values()].some(hasFields);
}

function itemMarks(items: readonly unknown[]): (Marks | undefined)[] {
  return items.map((item) => (isContainer(item) ? marksOf(item) : undefined));
}

function lengthOf(value: Container): number | undefined {
  return Array.isArray(value) ? value.length : undefined;
}

function isContainer(value: unknown): value is Container {
  return typeof value === "object" && value !== null;
}
