/**
 * Keeps V8's bytecode of the modules of `lib`, which saves over a third of the CPU time of a start.
 * `NODE_COMPILE_CACHE` cannot, because `lib` compiles its modules itself.
 */
const { existsSync, readFileSync } = require("node:fs");
const { join } = require("node:path");
const { deserialize } = require("node:v8");
const vm = require("node:vm");
const { crc32 } = require("node:zlib");

const root = join(__dirname, "..", "..", "..");
const lib = join(root, "lib");
/** A serialized `Map` from a module's key to its bytecode. */
const cacheFile = join(root, ".tmp", `code-cache-${process.version}`);

/**
 * Makes `lib` take its modules from the cache.
 * @param {(key: string, script: vm.Script) => void} [onCompile]
 */
function useCache(onCompile) {
  const { compileFunction } = vm;
  /** @type {Map<string, Buffer> | undefined} */
  let cache;
  vm.compileFunction = (body, names = [], options = {}) => {
    const { filename = "", lineOffset = 0 } = options;
    if (!filename.startsWith(lib)) return compileFunction(body, names, options);
    // Like `lib`, this opens no file after the import, because a test may use up the descriptors.
    cache ??= existsSync(cacheFile) ? deserialize(readFileSync(cacheFile)) : new Map();
    // V8 compares only the length of a source with its bytecode, and would miss some edits.
    const key = `${filename}:${lineOffset}:${crc32(body)}`;
    const cachedData = cache?.get(key);
    // Unlike a function, a script can be saved with the inner functions that have run.
    const source = `(function (${names}) {\n${body}\n})`;
    const script = new vm.Script(source, { filename, lineOffset: lineOffset - 1, cachedData });
    onCompile?.(key, script);
    return script.runInThisContext();
  };
}

module.exports = { cacheFile, lib, useCache };
