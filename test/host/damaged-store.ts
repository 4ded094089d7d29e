import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished, vi } from "vitest";
import { engineIn, temporaryDirectory } from "./engine-in.ts";

/** Returns a store in which the page of `users/150` is damaged, and the warnings from now on. */
export async function damagedStore(settings = {}) {
  const dataDir = temporaryDirectory();
  const engine = await engineIn(dataDir, settings);
  const put = (at: number) => engine.client().put(`users/${at}`, `user ${at};`.padEnd(500));
  await Promise.all(Array.from({ length: 100 }, (_, at) => put(100 + at)));
  await engine.admin.compact();
  await engine.close();
  for (const name of readdirSync(join(dataDir, "pages"))) {
    const path = join(dataDir, "pages", name);
    writeFileSync(path, readFileSync(path, "latin1").replace("user 150;", "user 151;"), "latin1");
  }
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  return { dataDir, warnings: () => warn.mock.calls.map(([text]) => String(text)) };
}
