import {
  type DirectoryStart,
  EngineError,
  type KnownStart,
  type NodeId,
  type StartRecords,
  startAfter,
} from "@d-engine/core";
import type { Crc32 } from "../crc32.js";
import type { FileSystem } from "../file-system.js";
import { readSmallFile, replaceSmallFile } from "../small-file.js";
import { FileDamage, isNoSpace, naming } from "../storage-errors.js";
import { formatCheckedJson, parseCheckedJson } from "./checked-json.js";

/**
 * `.starts.json` counts the starts of a data directory, and remembers the newest of each other member: checked
 * JSON, replaced as a whole. Versions that do not know it leave it alone, and so may miss to count a start,
 * which does no harm: counts only have to grow.
 */
export const STARTS_NAME = ".starts.json";

export interface StartFileContext {
  readonly directory: string;
  readonly fileSystem: FileSystem;
  readonly crc32: Crc32;
  readonly randomBytes: (count: number) => Uint8Array;
  readonly onNotice: (notice: string) => void;
}

interface Content {
  readonly own: DirectoryStart;
  readonly members: Readonly<Record<string, KnownStart>>;
}

/** The file of a data directory that is open. */
export class StartFile implements StartRecords {
  readonly own: DirectoryStart;
  readonly #context: StartFileContext;
  readonly #members: Map<NodeId, KnownStart>;
  #writing: Promise<void> = Promise.resolve();

  private constructor(context: StartFileContext, { own, members }: Content) {
    this.#context = context;
    this.own = own;
    this.#members = new Map(
      Object.entries(members).map(([id, start]) => [Number(id) as NodeId, start]),
    );
  }

  /**
   * Counts one more start, durably. A full disk must not keep a node down: it then shows the start before, by which
   * the others still find out that it was set back, or `undefined` if there was none.
   */
  static async open(context: StartFileContext): Promise<StartFile | undefined> {
    const found = await read(context);
    const nonce = Array.from(context.randomBytes(8), (byte) => byte.toString(16).padStart(2, "0"));
    const own = startAfter(found?.own, nonce.join(""));
    const file = new StartFile(context, { own, members: found?.members ?? {} });
    try {
      await file.#write();
      return file;
    } catch (error) {
      if (!(error instanceof EngineError) || !isNoSpace(error.cause)) throw error;
      context.onNotice("the disk is full: this start is not counted");
      return found && new StartFile(context, found);
    }
  }

  of(id: NodeId): KnownStart | undefined {
    return this.#members.get(id);
  }

  remember(id: NodeId, { instanceId, count, nonce, hasFork }: KnownStart): void {
    const known = this.#members.get(id);
    const isSame = known?.instanceId === instanceId && known.nonce === nonce;
    if (isSame && (known.hasFork || !hasFork)) return;
    this.#members.set(id, { instanceId, count, nonce, ...(hasFork ? { hasFork } : {}) });
    this.#writing = this.#writing
      .then(() => this.#write())
      .catch((error: unknown) => {
        this.#context.onNotice(`starts of other members are not kept: ${String(error)}`);
      });
  }

  /** Resolves when everything that was remembered is written. */
  close(): Promise<void> {
    return this.#writing;
  }

  #write(): Promise<void> {
    const { directory, fileSystem, crc32 } = this.#context;
    const content: Content = { own: this.own, members: Object.fromEntries(this.#members) };
    const bytes = formatCheckedJson(content, crc32);
    return naming("writing", `${directory}/${STARTS_NAME}`, () =>
      replaceSmallFile(fileSystem, directory, STARTS_NAME, bytes),
    );
  }
}

/** One that is damaged counts anew: the others then take the directory for one that was set back. */
async function read(context: StartFileContext): Promise<Content | undefined> {
  const { directory, fileSystem, crc32, onNotice } = context;
  const path = `${directory}/${STARTS_NAME}`;
  const status = await naming("reading", path, () => fileSystem.stat(path));
  if (status === undefined) return undefined;
  const bytes = await naming("reading", path, () => readSmallFile(fileSystem, path, status.bytes));
  try {
    return parseCheckedJson(path, bytes, crc32) as Content;
  } catch (error) {
    if (!(error instanceof FileDamage)) throw error;
    onNotice(`${error.message}; it is begun anew`);
    return undefined;
  }
}
