/*
 * Tells whether the data of some children is the same as in an earlier run. The data itself may be large, so the
 * journal has only its hash. A deploy may add fields, which are left out before the hashes are compared.
 */
import { createHash } from "node:crypto";
import type { ChildrenEntry, DataShape } from "../../store/journal-entry.ts";

type Fingerprint = Pick<ChildrenEntry, "digest" | "shape">;
type Jobs = readonly { readonly data: unknown }[];
type OpenShape = { [field: string]: OpenShape };

/** Data whose keys are ids has no useful shape. */
const fieldsMax = 100;
/** Without a stored shape, this many characters are hashed in the search for the new fields. */
const searchedCharsMax = 32 * 1_048_576;

/** Returns no digest for a list that cannot be stored, which is refused later with the reason. */
export function fingerprintOf(jobs: Jobs): Fingerprint {
  const texts = textsOf(jobs);
  return texts === undefined ? {} : { digest: digestOf(texts), shape: shapeOf(texts.map(parse)) };
}

/** Whether the data has changed in any other way than by gaining fields. */
export function hasChanged(jobs: Jobs, { digest, shape }: Fingerprint): boolean {
  if (digest === undefined) return false;
  const texts = textsOf(jobs);
  if (texts === undefined || digestOf(texts) === digest) return false;
  const values = texts.map(parse);
  const fits = (old: DataShape) =>
    digestOf(values.map((one) => JSON.stringify(within(one, old)))) === digest;
  if (shape !== undefined) return !fits(shape);
  const chars = texts.reduce((sum, text) => sum + String(text).length, 1);
  let triesLeft = Math.min(5_000, Math.ceil(searchedCharsMax / chars));
  for (const smaller of smallerShapes(shapeOf(values))) {
    if (fits(smaller)) return false;
    if (--triesLeft === 0) break;
  }
  return true;
}

function textsOf(jobs: Jobs): (string | undefined)[] | undefined {
  try {
    return jobs.map(({ data }) => JSON.stringify(data));
  } catch {
    return undefined;
  }
}

function parse(text: string | undefined): unknown {
  return text === undefined ? undefined : JSON.parse(text);
}

/** Paused jobs depend on this never changing. */
function digestOf(texts: readonly (string | undefined)[]): string {
  const hash = createHash("sha256");
  for (const text of texts) hash.update(`${text}\n`);
  return hash.digest("base64url").slice(0, 22);
}

function shapeOf(values: readonly unknown[]): DataShape | undefined {
  let fields = 0;
  const add = (value: unknown, shape: OpenShape): void => {
    if (typeof value !== "object" || value === null || fields > fieldsMax) return;
    if (Array.isArray(value)) return value.forEach((item) => void add(item, shape));
    for (const [field, inner] of Object.entries(value)) {
      if (shape[field] === undefined) fields += 1 + (field.length >> 5);
      shape[field] ??= Object.create(null);
      add(inner, shape[field]!);
    }
  };
  const shape: OpenShape = Object.create(null);
  add(values, shape);
  return fields > fieldsMax ? undefined : shape;
}

/** Returns a value without the fields that `shape` lacks. */
function within(value: unknown, shape: DataShape): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => within(item, shape));
  const kept = Object.entries(value).filter(([field]) => Object.hasOwn(shape, field));
  return Object.fromEntries(kept.map(([field, inner]) => [field, within(inner, shape[field]!)]));
}

/** Yields the shapes that lack one field, then two, and so on. 0.5.0 did not store which one its data had. */
function* smallerShapes(whole: DataShape | undefined): Generator<DataShape> {
  const shapes = new Map(whole && [["", whole]]);
  // Iterating over a map also visits what is added meanwhile.
  for (const shape of shapes.values()) {
    for (const smaller of withoutOneField(shape)) {
      const key = JSON.stringify(smaller);
      if (shapes.has(key)) continue;
      shapes.set(key, smaller);
      yield smaller;
    }
  }
}

function* withoutOneField(shape: DataShape): Generator<DataShape> {
  for (const field of Object.keys(shape)) {
    const { [field]: inner, ...rest } = shape;
    yield rest;
    for (const smaller of withoutOneField(inner!)) yield { ...shape, [field]: smaller };
  }
}
