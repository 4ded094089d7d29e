/**
 * Preloaded into a node (`--import`) to simulate an older build by lowering its feature level at
 * load time. The module URL gives the level: `?level=2`.
 */
import { register } from "node:module";

const hooks = new URL("./lower-level-hooks.js", import.meta.url);
hooks.search = new URL(import.meta.url).search;
register(hooks);
