import { EngineError } from "../../../base/errors.ts";
import { abortable } from "../../../base/timing/sleep.ts";
import { parseName, type Stored } from "../format/backup-name.ts";
import type { BackupTarget } from "../targets/backup-target.ts";

/** `lose` stores an object and then fails, like a request whose response is lost. */
export type TargetFault = "list" | "read" | "write" | "remove" | "damage" | "hang" | "lose";

/** A backup target in memory, with a clock, that records its calls and can fail. */
export class MemoryTarget {
  nowMs = Date.UTC(2027, 0, 1);
  /** The wall clock's error. */
  skewMs = 0;
  fault: TargetFault | undefined;
  /** Called before each read. */
  onRead: ((name: string) => Promise<void> | undefined) | undefined;
  listedEntries = 0;
  readonly files = new Map<string, Buffer>();
  /** The names of uploads that a crash has interrupted. */
  readonly unfinished = new Set<string>();
  readonly calls: string[] = [];

  readonly clock = { nowMs: () => this.nowMs, wallMs: () => this.nowMs + this.skewMs };

  /** Returns the objects of one kind, ordered by revision. */
  objects<Kind extends Stored["kind"]>(kind: Kind): Stored<Kind>[] {
    const all = [...this.files.keys()].flatMap((name) => parseName(name) ?? []);
    const found = all.filter((one) => one.kind === kind) as Stored<Kind>[];
    return found.sort((a, b) => a.revision - b.revision);
  }

  /** The revisions of the full backups. */
  get revisions(): number[] {
    return this.objects("backup").map(({ revision }) => revision);
  }

  /** Flips a bit in the middle of an object. A second call undoes that. */
  flipBit(name: string): void {
    const bytes = this.files.get(name)!;
    bytes[bytes.length >> 1]! ^= 1;
  }

  open(signal = new AbortController().signal): BackupTarget {
    const call = (name: string, shown = name): void => {
      signal.throwIfAborted();
      this.calls.push(shown);
      if (this.fault === name) throw new EngineError("STORAGE_IO_ERROR", `no ${name}`);
    };
    const read = async (name: string): Promise<Buffer> => {
      call("read");
      await this.onRead?.(name);
      const bytes = this.files.get(name);
      if (bytes === undefined) throw new EngineError("INVALID_REQUEST", `no ${name}`);
      return bytes;
    };
    return {
      describe: (name) => name || "the target",
      list: async (after = "") => {
        call("list");
        const files = [...this.files].filter(([name]) => name > after);
        this.listedEntries += files.length;
        return files.map(([name, { length }]) => ({ name, bytes: length }));
      },
      write: async (name, pieces) => {
        call("write", /\.(snapshot|start|log)/.test(name) ? "write" : "record");
        const { fault } = this;
        if (fault === "hang") await abortable(new Promise(() => undefined), signal);
        const parts: Buffer[] = [];
        for await (const piece of pieces) parts.push(Buffer.from(piece));
        this.files.set(name, Buffer.concat(parts).subarray(0, fault === "damage" ? -1 : undefined));
        if (fault === "lose") throw new EngineError("STORAGE_IO_ERROR", "no response");
      },
      async *read(name) {
        yield await read(name);
      },
      remove: async (name) => {
        call("remove");
        this.files.delete(name);
      },
      removeUnfinished: async (isOurs) => {
        for (const name of this.unfinished) if (isOurs(name)) this.unfinished.delete(name);
      },
    };
  }
}
