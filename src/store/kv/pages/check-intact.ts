import type { KeyRange } from "../prefix-range.ts";
import { Page } from "./page.ts";
import { SearchKey } from "./search-key.ts";
import type { TreeReader } from "./tree-reader.ts";

/**
 * Throws `DamagedPage` if a range has a page or a large value that is known to be damaged. It compares
 * addresses, so it reads only branches, and leaves with large values, that may reach a damaged file.
 */
export function checkIntact({ root, pager }: TreeReader, range: KeyRange): void {
  const { damage } = pager;
  const mustRead = (page: Page): boolean => {
    if (page.isStored) damage.check(page);
    if (page.level === 0 && !page.hasLargeValues) return false;
    return !page.isStored || damage.isInFiles(page.oldestFile, page.file);
  };
  const visit = (page: Page): void => {
    const first = pager.loadCold(page).search(key.set(range.from));
    const last = page.search(key.set(range.to));
    if (page.level === 0) {
      for (const at of page.largeValueOffsets(first, last)) damage.check(page.largeValue(at));
      return;
    }
    for (let at = first; at <= last; at++) {
      pager.loadCold(page);
      const listed = page.children[at] ?? Page.at(page.bytes, page.pointerAt(at), page.level - 1);
      if (mustRead(listed)) visit(page.child(at));
    }
  };
  if (mustRead(root)) visit(root);
}

const key = new SearchKey();
