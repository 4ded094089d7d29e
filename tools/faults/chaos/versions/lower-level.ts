/**
 * Loaded into a node before its program (`--import`): makes it a build of an older feature level, by
 * changing the one line that says so as it is read. The address of this module says which:
 * `?level=2`.
 */
import { register } from "node:module";

const hooks = new URL("./lower-level-hooks.js", import.meta.url);
hooks.search = new URL(import.meta.url).search;
register(hooks);
