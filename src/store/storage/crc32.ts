/** Computes zlib's CRC-32 (polynomial 0xEDB88320) as an unsigned number. */
export type Crc32 = (data: Uint8Array) => number;

/** A pure JavaScript CRC-32. It matches zlib's but is about 20 times slower. */
export function tableCrc32(data: Uint8Array): number {
  let crc = 0xffff_ffff;
  for (let i = 0; i < data.length; i++) crc = table[(crc ^ data[i]!) & 0xff]! ^ (crc >>> 8);
  return (crc ^ 0xffff_ffff) >>> 0;
}

const table = makeTable();

function makeTable(): Uint32Array {
  const entries = new Uint32Array(256);
  for (let i = 0; i < 256; i++) {
    let value = i;
    for (let bit = 0; bit < 8; bit++) value = value & 1 ? (value >>> 1) ^ 0xedb8_8320 : value >>> 1;
    entries[i] = value;
  }
  return entries;
}
