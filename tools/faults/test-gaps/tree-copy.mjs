import {
  constants,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  realpathSync,
  symlinkSync,
} from "node:fs";
import { join } from "node:path";
import { scratchFolder } from "./command.mjs";
import { listFiles } from "./selection.mjs";

/**
 * A copy of the working tree, with its uncommitted changes, which is removed when this process exits.
 * Its libraries link to the checkout's.
 */
export class TreeCopy {
  /** @param {string} from the checkout */
  constructor(from) {
    const folder = scratchFolder();
    this.root = join(folder, "tree");
    /** For the tests, which leave their files behind if a mutant hangs. */
    this.env = { TMPDIR: join(folder, "tmp"), NODE_COMPILE_CACHE: join(folder, "cache") };
    mkdirSync(this.env.TMPDIR);
    // `lib` comes last, so that it counts as up to date.
    for (const path of [...listFiles(from), "lib"]) {
      if (!existsSync(join(from, path))) continue;
      cpSync(join(from, path), join(this.root, path), {
        recursive: true,
        mode: constants.COPYFILE_FICLONE,
      });
    }
    // Vitest keeps its caches in this folder, so only the packages are links.
    const modules = join(from, "node_modules");
    mkdirSync(join(this.root, "node_modules"));
    for (const name of readdirSync(modules).filter((name) => !name.startsWith("."))) {
      symlinkSync(realpathSync(join(modules, name)), join(this.root, "node_modules", name));
    }
  }
}
