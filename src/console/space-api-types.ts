/** The JSON messages of the Storage and Keys tabs. See `api-types.ts` for the conventions. */
import type { KeyAnswer, KeyEntry } from "./api-types.ts";

/** Response of `/api/space`. The fields are those of `SpaceReport`. */
export interface SpaceAnswer {
  readonly nodeId: number;
  readonly usage: {
    readonly usedBytes: number;
    readonly quotaBytes: number;
    readonly limitedBy: "disk" | "quota" | "memory";
    readonly level: "ample" | "scarce" | "full";
    readonly alarm?: string;
    readonly diskFreeBytes?: number;
  };
  /** `null` for an engine in memory. */
  readonly directory: Readonly<
    Record<DirectoryPart | "totalBytes" | "reclaimableBytes", number>
  > | null;
  /** `null` with `totalsOnly`. */
  readonly contents: ContentsEntry | null;
}

export type DirectoryPart =
  "liveBytes" | "historyBytes" | "logBytes" | "snapshotBytes" | "spareBytes" | "otherBytes";

export interface SizeEntry {
  readonly keys: number;
  readonly bytes: number;
}

export interface ContentsEntry extends SizeEntry {
  readonly prefixes: readonly (SizeEntry & { readonly prefix: string })[];
  readonly rest: SizeEntry;
  readonly queues: readonly (SizeEntry & {
    readonly kind: "jobs" | "bullmq";
    readonly name: string;
    readonly finishedJobs: number;
  })[];
}

/** Response of `/api/compact`. */
export interface CompactAnswer {
  readonly bytesBefore: number;
  readonly bytesAfter: number;
  readonly logKeptFor?: "member" | "backup" | "setting";
}

/** The keys that are the same up to the next `/`. */
export interface FolderEntry {
  readonly key: string;
  readonly keys: number;
}

/** Absent for a key that does not expire. */
export interface Expiring {
  readonly expiresInMs?: number;
}

/** Response of `/api/folder`. */
export interface FolderAnswer {
  readonly entries: readonly (FolderEntry | (KeyEntry & Expiring))[];
  /** Number of keys with the prefix, on all pages. */
  readonly count: number;
  /** Number of internal keys with the prefix that `hideInternal` left out. */
  readonly hidden: number;
  readonly more: boolean;
  readonly revision: number;
}

/** Response of `/api/key`. */
export type ExpiringKeyAnswer = KeyAnswer & Expiring;
