/** A directory, or a prefix in a bucket. Its methods reject with `EngineError`s. */
export interface BackupTarget {
  /** Returns the path or `s3://` URL of an entry, or of the target itself for `""`. */
  describe(name: string): string;
  /** Lists the entries that are named like backups, in any order. May skip names up to `after`. */
  list(after?: string): Promise<readonly TargetEntry[]>;
  /** Stores about `bytes` bytes. The entry appears only once it is complete. */
  write(name: string, pieces: AsyncIterable<Uint8Array>, bytes: number): Promise<void>;
  read(name: string): AsyncIterable<Uint8Array>;
  remove(name: string): Promise<void>;
  /** Removes what interrupted writes have left behind, for the names that `isOurs` accepts. */
  removeUnfinished(isOurs: (name: string) => boolean): Promise<void>;
}

export interface TargetEntry {
  readonly name: string;
  readonly bytes: number;
}
