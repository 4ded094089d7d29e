import {
  EXCHANGE_NAME,
  type ExchangeContext,
  isExchangeName,
  moveAll,
  PREPARED_NAME,
} from "../directory/exchange.js";
import { readSmallFile, replaceSmallFile } from "../small-file.js";
import { naming } from "../storage-errors.js";
import type { RootSurvey } from "./survey-root.js";

/**
 * Moves anything that would block a new exchange to `keptIn`: files prepared for an exchange that
 * cannot be finished, and paths of the wrong kind.
 *
 * This is not atomic, so a damaged `exchange.json` is copied rather than moved, and `prepared/` is
 * emptied rather than removed. After a crash, startup then still refuses the directory, and the
 * next repair still knows that it may be incomplete.
 */
export async function clearExchange(
  { directory, fileSystem }: ExchangeContext,
  { damages, isHalfReplaced }: RootSurvey,
  keptIn: string,
): Promise<void> {
  const kept = `${directory}/${keptIn}`;
  const names = damages.map(({ path }) => path.slice(directory.length + 1)).filter(isExchangeName);
  await naming("replacing files in", directory, async () => {
    const paths: string[] = [];
    for (const name of names) {
      const status = await fileSystem.stat(`${directory}/${name}`);
      if (name === EXCHANGE_NAME && status?.kind === "file") {
        const bytes = await readSmallFile(fileSystem, `${directory}/${name}`, status.bytes);
        await fileSystem.mkdir(kept);
        await replaceSmallFile(fileSystem, kept, name, bytes);
      } else paths.push(name);
    }
    if (isHalfReplaced && !names.includes(PREPARED_NAME)) {
      const prepared = await fileSystem.readdir(`${directory}/${PREPARED_NAME}`);
      paths.push(...prepared.map((name) => `${PREPARED_NAME}/${name}`));
    }
    await moveAll(fileSystem, paths, directory, kept);
  });
}
