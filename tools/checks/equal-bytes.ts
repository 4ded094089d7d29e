import { expect } from "vitest";

declare global {
  var bytesAreComparedAtOnce: true | undefined;
}

/**
 * vitest compares bytes one by one, at some microseconds each, which took most of the time of many tests.
 * This runs before each file, and files share a worker, which needs it once.
 */
if (globalThis.bytesAreComparedAtOnce === undefined) {
  globalThis.bytesAreComparedAtOnce = true;
  expect.addEqualityTesters([
    (a: unknown, b: unknown) => {
      if (!(a instanceof Uint8Array && b instanceof Uint8Array)) return undefined;
      // A difference, or another class, is for vitest to judge and to tell.
      return a.constructor === b.constructor && Buffer.compare(a, b) === 0 ? true : undefined;
    },
  ]);
}
