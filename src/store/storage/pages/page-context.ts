import type { FileSystem } from "../file-system.ts";

/** The dependencies of the parts of a page store. */
export interface PageContext {
  readonly directory: string;
  readonly fileSystem: FileSystem;
  /** Bytes written between syncs. This bounds how long the log may wait for the disk. */
  readonly syncBytes: number;
}
