/** Shrinks the bundled libraries. Our own code stays as it is, for stack traces and debuggers. */
import { minifySync } from "rolldown/utils";

/**
 * Minifies the body of a library's module. Names its source in a comment, and keeps the names of
 * functions and classes.
 * @param {string} path @param {string} code
 */
export function minified(path, code) {
  const mangle = { toplevel: false, keepNames: true };
  const { code: short, errors } = minifySync(path, code, { compress: false, mangle });
  if (errors.length > 0) throw new Error(`cannot minify ${path}: ${errors[0]?.message}`);
  return `// ${path}\n${short}`;
}
