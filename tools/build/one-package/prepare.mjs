/**
 * The `prepare` script: builds `lib` for `npm pack` and git URL installs. npm also runs it at the
 * end of `npm ci`.
 */
import { ensureBuiltOrExit, isInstalling } from "../ensure-built.mjs";

// `ensureBuilt` may run `npm ci`, which runs this script again. Do not recurse.
if (!isInstalling()) await ensureBuiltOrExit();
