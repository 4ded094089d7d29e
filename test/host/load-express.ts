import { createRequire, Module } from "node:module";

const require = createRequire(import.meta.url);

// Tests run with the condition `import`, which gives Express's router the ES module of `is-promise`
// where it expects the function.
const path = require.resolve("is-promise");
const exports: unknown = require(path.replace(/\.mjs$/, ".js"));
require.cache[path] = Object.assign(new Module(path), { exports, loaded: true });

export const express: typeof import("express") = require("express");
