/** The build's entry point in every release, for scripts that build whichever one is checked out. */
import { ensureBuiltOrExit } from "./build/ensure-built.mjs";

await ensureBuiltOrExit();
