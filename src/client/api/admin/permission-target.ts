import { EngineError } from "../../../base/errors.ts";
import type { KeySelection } from "../key-selection.ts";

/**
 * What a permission applies to: keys, or a queue or recipe with the name that your code gives it.
 * A name must match exactly. `queue` also covers the BullMQ queue of that name.
 */
export type PermissionTarget =
  | KeySelection
  | { readonly queue: string }
  | { readonly schedule: string }
  | { readonly lock: string }
  | { readonly semaphore: string }
  | { readonly election: string }
  | { readonly barrier: string }
  | { readonly counter: string }
  | { readonly channel: string }
  | { readonly once: string }
  | { readonly onlyOne: string }
  | { readonly service: string };

/** The folders that each kind passes to `recipePrefix`. @internal */
export const NAMED_FOLDERS: Readonly<Record<string, readonly string[]>> = {
  queue: ["jobs", "bullmq"],
  schedule: ["schedule"],
  lock: ["lock"],
  semaphore: ["semaphore"],
  election: ["election"],
  barrier: ["barrier"],
  counter: ["counter"],
  channel: ["channel"],
  once: ["once"],
  onlyOne: ["only-one"],
  service: ["service"],
};

/**
 * Returns the keys of a target. The store knows only permissions for keys.
 *
 * @throws EngineError `INVALID_REQUEST` if a name is invalid, or is not the only property
 * @internal
 */
export function keysOfTarget(target: PermissionTarget): readonly KeySelection[] {
  if (typeof target === "string" || "prefix" in target || "start" in target) return [target];
  const kind = Object.keys(NAMED_FOLDERS).find((one) => one in target);
  if (kind === undefined) return [target as KeySelection];
  const [name, ...others]: unknown[] = Object.values(target);
  if (typeof name !== "string" || !/^\P{Surrogate}+$/u.test(name) || others.length > 0) {
    const message = `a permission for a ${kind} takes one name, which must be valid text and not empty`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  const escaped = encodeURIComponent(name);
  return NAMED_FOLDERS[kind]!.map((folder) => ({ prefix: `_coordination/${folder}/${escaped}/` }));
}
