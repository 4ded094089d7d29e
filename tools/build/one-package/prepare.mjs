/**
 * What npm runs before it packs this checkout, for `npm pack` and for an installation from a git URL:
 * makes `lib`, the package `d-engine`. npm also runs it at the end of `npm ci`.
 */
import { ensureBuiltOrExit, isInstalling } from "../ensure-built.mjs";

// We run `npm ci` ourselves where nothing is installed, and that runs us: once is enough.
if (!isInstalling()) await ensureBuiltOrExit();
