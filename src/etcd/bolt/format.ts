/**
 * The format of bbolt, etcd's database: 4 KiB pages with little-endian numbers. A page header holds
 * the page ID (u64), type and element count (u16 each), and number of overflow pages (u32). Pages 0
 * and 1 are meta pages; the valid one with the higher transaction ID wins.
 *
 * A leaf element holds flags (u32), the key's offset relative to the element, and the key and value
 * lengths. A branch element holds the key's offset and length, and the ID (u64) of the child page
 * that starts with that key. The root holds buckets, whose values start with the ID of their own
 * root page.
 */
export const PAGE_BYTES = 4_096;
export const PAGE_HEAD_BYTES = 16;
export const ELEMENT_BYTES = 16;
/** Size of a bucket header: its root page ID and a sequence number that etcd does not use. */
export const BUCKET_HEAD_BYTES = 16;

export const PAGE_KIND = Object.freeze({ branch: 1, leaf: 2, meta: 4, freeList: 16 });

/** Marks a leaf element as a bucket. */
export const BUCKET_FLAG = 1;

export const META = Object.freeze({
  magic: 0xed0cdaed,
  version: 2,
  /** Offsets are relative to the end of the page header. */
  pageSizeAt: 8,
  rootAt: 16,
  freeListAt: 32,
  pagesAt: 40,
  transactionAt: 48,
  checksumAt: 56,
  bytes: 64,
});

/** Computes a meta page's checksum, a 64-bit FNV-1a hash. */
export function metaChecksum(meta: Uint8Array): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of meta.subarray(0, META.checksumAt)) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  }
  return hash;
}
