/** Removes bytes that no user reads. Our own code stays readable, for stack traces and debuggers. */
import { minifySync } from "rolldown/utils";

/**
 * Minifies the body of a library's module. Keeps the comment that names its source, and the names of
 * functions and classes.
 * @param {string} path @param {string} code
 */
export function minified(path, code) {
  const mangle = { toplevel: false, keepNames: true };
  const { code: short, errors } = minifySync(path, code, { compress: false, mangle });
  if (errors.length > 0) throw new Error(`cannot minify ${path}: ${errors[0]?.message}`);
  return `${/^\/\/ .*\n/m.exec(code)?.[0] ?? ""}${short}`;
}

/**
 * Joins a module's last lines, `exports.a = a;` and `exports.b = b;`, into one statement that names
 * each export once.
 * @param {string} code
 */
export function withJoinedExports(code) {
  return code.replace(/(?:\nexports\.([\w$]+) = \1;){2,}(?=\n*$)/, (lines) => {
    const names = [...lines.matchAll(/= (.*);/g)].map(([, name]) => name);
    return `\nObject.assign(exports, { ${names.join(", ")} });`;
  });
}

/**
 * Puts an object or array of plain names, numbers and short strings on one line. The bundler gives
 * each element its own.
 * @param {string} code
 */
export function withShortObjects(code) {
  const literal = /([{[])\n((?:\t+[\w$.#:" -]+,\n)+\t+[\w$.#:" -]+)\n\t*([}\]])/g;
  return code.replace(literal, (_, open, body, close) => {
    return `${open}${body.trim().replace(/\n\t+/g, " ")}${close}`;
  });
}

/** Indents with tabs instead of the compiler's four spaces. @param {string} text */
export function withTabs(text) {
  return text.replace(/^(?: {4})+/gm, (spaces) => "\t".repeat(spaces.length / 4));
}

const protoLoader = "@grpc/proto-loader";

/**
 * A plugin for bundling grpc-js without its parser of `.proto` files. Only channelz and ORCA use the
 * parser, on files that a bundle does not have.
 */
export const withoutProtoLoader = {
  name: "without-proto-loader",
  /** @param {string} specifier */
  resolveId: (specifier) => (specifier === protoLoader ? `\0${protoLoader}` : undefined),
  /** @param {string} id */
  load: (id) =>
    id === `\0${protoLoader}`
      ? 'throw new Error("the copy of grpc-js in d-engine supports neither channelz nor ORCA");'
      : undefined,
};
