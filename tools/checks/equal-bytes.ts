import { expect } from "vitest";

declare global {
  var bytesAreComparedAtOnce: true | undefined;
}

/**
 * vitest compares byte arrays element by element, at microseconds each, which dominated many tests.
 * This setup file runs before each test file but must register only once per worker.
 */
if (globalThis.bytesAreComparedAtOnce === undefined) {
  globalThis.bytesAreComparedAtOnce = true;
  expect.addEqualityTesters([
    (a: unknown, b: unknown) => {
      if (!(a instanceof Uint8Array && b instanceof Uint8Array)) return undefined;
      // Leave mismatches and different classes for vitest to compare and report.
      return a.constructor === b.constructor && Buffer.compare(a, b) === 0 ? true : undefined;
    },
  ]);
}
