import { EngineError } from "../../../base/errors.ts";
import type { NodeId } from "../../../base/ids.ts";
import type {
  DirectoryMarks,
  DirectoryStart,
  KnownStart,
  StartRecords,
} from "../../../raft/ports/storage-engine.ts";
import { startAfter } from "../../../raft/start-lineage.ts";
import type { FileSystem } from "../file-system.ts";
import { readSmallFile, replaceSmallFile } from "../small-file.ts";
import { dataCorruption, FileDamage, isNoSpace, naming } from "../storage-errors.ts";
import { formatCheckedJson, parseCheckedJson } from "./checked-json.ts";
import { refuseWrongKind } from "./file-kinds.ts";
import { isCopied, originOf, type RecordedOrigin } from "./file-origin.ts";

/**
 * `.starts.json` counts the incarnations (startups) of a data directory and records the latest
 * incarnation of every other member. It is checksummed JSON and is replaced atomically. Older
 * versions ignore it and so miss some startups, which is harmless because counts only need to
 * increase.
 *
 * The file also records its own origin (`RecordedOrigin`), so it can tell when it has been copied.
 */
export const STARTS_NAME = ".starts.json";

/**
 * Used instead of `.starts.json` by a node that was created as a single-node cluster and has never
 * seen another member. Watchers such as nodemon restart a program when a `.json` file changes, so
 * writing one at every startup would cause a restart loop. Versions before 0.3.0 miss these
 * incarnations, but no other member has seen them either.
 */
export const LONE_STARTS_NAME = ".starts";

export interface StartFileContext {
  readonly directory: string;
  readonly fileSystem: FileSystem;
  readonly randomBytes: (count: number) => Uint8Array;
  /** Whether the directory was created as a cluster of one. */
  readonly beganAlone: boolean;
  readonly instanceId: string;
  readonly onNotice: (notice: string) => void;
}

interface Content extends RecordedOrigin {
  readonly own: DirectoryStart;
  readonly members: Readonly<Record<string, KnownStart>>;
  /** The directory that the file belongs to. Versions before 0.3.0 do not say. */
  readonly instanceId?: string;
  readonly marks?: DirectoryMarks;
}

/** The incarnation file of an open data directory. */
export class StartFile implements StartRecords {
  readonly own: DirectoryStart;
  readonly #context: StartFileContext;
  readonly #members: Map<NodeId, KnownStart>;
  #marks: DirectoryMarks;
  #keepsOrigin = true;
  #writing: Promise<void> = Promise.resolve();

  private constructor(context: StartFileContext, { own, members, marks = {} }: Content) {
    this.#context = context;
    this.own = own;
    this.#marks = marks;
    this.#members = new Map(
      Object.entries(members).map(([id, start]) => [Number(id) as NodeId, start]),
    );
  }

  /**
   * Durably records a new incarnation. A full disk must not keep a node from starting, so in that
   * case the node reports its previous incarnation, which still lets other members detect a
   * rollback. Returns `undefined` if the disk is full and there was no previous incarnation.
   */
  static async open(context: StartFileContext): Promise<StartFile | undefined> {
    const found = await readNewest(context);
    const nonce = context.randomBytes(8).toHex();
    const own = startAfter(found?.own, nonce);
    const file = new StartFile(context, { members: {}, ...found, own });
    try {
      await file.#write();
      return file;
    } catch (error) {
      if (!(error instanceof EngineError) || !isNoSpace(error.cause)) throw error;
      context.onNotice("the disk is full, so this start was not counted");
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
    void this.#writeNext("the starts of other members");
  }

  get marks(): DirectoryMarks {
    return this.#marks;
  }

  mark(changes: DirectoryMarks): Promise<void> {
    this.#marks = { ...this.#marks, ...changes };
    return this.#writeNext("the state of the data directory");
  }

  /** Resolves when all pending writes have finished. */
  close(): Promise<void> {
    return this.#writing;
  }

  /**
   * Declares the directory current. Forgets that it is a copy or was abandoned, and the starts of
   * the other members, whose directories may have been restored along with it.
   */
  static async trust(context: StartFileContext): Promise<void> {
    const found = await read(context, STARTS_NAME);
    if (found === undefined) return;
    const { own, marks } = found;
    const trusted = { own, members: {}, marks: { terms: marks?.terms } };
    await new StartFile(context, trusted).#write();
  }

  #writeNext(what: string): Promise<void> {
    this.#writing = this.#writing
      .then(() => this.#write())
      .catch((error: unknown) => {
        this.#context.onNotice(`failed to record ${what}: ${String(error)}`);
      });
    return this.#writing;
  }

  async #write(): Promise<void> {
    const { directory, fileSystem, beganAlone, instanceId } = this.#context;
    const isAlone = beganAlone && this.#members.size === 0;
    const name = isAlone ? LONE_STARTS_NAME : STARTS_NAME;
    const path = `${directory}/${name}`;
    const content = { own: this.own, members: Object.fromEntries(this.#members), instanceId };
    const marks = JSON.stringify(this.#marks) === "{}" ? {} : { marks: this.#marks };
    let origin: RecordedOrigin = {};
    const isStable = await naming("writing", path, async () => {
      await replaceSmallFile(fileSystem, directory, name, async (temporary) => {
        if (!isAlone && this.#keepsOrigin) origin = originOf(await fileSystem.stat(temporary));
        return formatCheckedJson({ ...content, ...marks, ...origin });
      });
      return Object.keys(origin).length === 0 || !isCopied(origin, await fileSystem.stat(path));
    });
    if (isStable) return;
    // On this file system, every start would look like a copy.
    this.#keepsOrigin = false;
    await this.#write();
  }
}

type ReadContext = Omit<StartFileContext, "randomBytes">;

/** Reads the marks without counting a start. */
export async function readMarks(context: ReadContext): Promise<DirectoryMarks | undefined> {
  return (await readNewest(context))?.marks;
}

async function readNewest(context: ReadContext): Promise<Content | undefined> {
  const shared = await read(context, STARTS_NAME);
  if (!context.beganAlone || Object.keys(shared?.members ?? {}).length > 0) return shared;
  const lone = await read(context, LONE_STARTS_NAME);
  return lone === undefined || (shared?.own.count ?? 0) > lone.own.count ? shared : lone;
}

/**
 * Reads the file. If it is damaged, the count restarts, so the other members treat the directory as
 * rolled back.
 */
async function read(context: ReadContext, name: string): Promise<Content | undefined> {
  const { directory, fileSystem, instanceId, onNotice } = context;
  const path = `${directory}/${name}`;
  const status = await naming("reading", path, () => fileSystem.stat(path));
  if (status === undefined) return undefined;
  refuseWrongKind(path, status, "file");
  const bytes = await naming("reading", path, () => readSmallFile(fileSystem, path, status.bytes));
  try {
    const fields = parseCheckedJson(path, bytes);
    checkStartsShape(path, fields);
    const content = fields as Content;
    // The file stays when the data is replaced, but what the old directory knew no longer counts.
    if ((content.instanceId ?? instanceId) !== instanceId) return { own: content.own, members: {} };
    const isCopy = isCopied(content, status);
    return isCopy ? { ...content, marks: { ...content.marks, isCopy } } : content;
  } catch (error) {
    if (!(error instanceof FileDamage)) throw error;
    onNotice(`${error.message}; restarting the count`);
    return undefined;
  }
}

/** Throws `DATA_CORRUPTION` unless `fields`, read from `path`, has the shape of `.starts.json`. */
function checkStartsShape(path: string, fields: unknown): void {
  const { own, members } = fields as { readonly own?: unknown; readonly members?: unknown };
  const hasMembers = typeof members === "object" && members !== null;
  if (isStart(own) && hasMembers && Object.values(members).every(isStart)) return;
  throw dataCorruption(path, 0, "it is not a list of starts");
}

function isStart(value: unknown): boolean {
  const { count, nonce, lineage = "" } = (value ?? {}) as Record<string, unknown>;
  return Number.isSafeInteger(count) && typeof nonce === "string" && typeof lineage === "string";
}
