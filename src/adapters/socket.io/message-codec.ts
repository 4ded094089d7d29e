/*
 * A message is JSON, as Socket.IO sends it to browsers, followed by its binary values:
 *
 *   length of the JSON (4 bytes, big-endian) | JSON | binary values
 *
 * In the JSON, a binary value is the string NUL + "start,end", with offsets into the last section. A
 * string of the application that starts with NUL gets a second one, so it cannot pose as binary.
 * V8's serializer would be shorter, but a process cannot read what a later Node.js has written.
 */

const mark = "\0";
const lengthBytes = 4;

/** @throws TypeError if JSON cannot hold the message */
export function encodeMessage(message: object): Buffer {
  const binaries: Uint8Array[] = [];
  let end = 0;
  const text = JSON.stringify(message, (_, value: unknown) => {
    if (typeof value === "string") return value.startsWith(mark) ? mark + value : value;
    if (typeof value !== "object" || value === null) return value;
    const bytes = bytesOf(value);
    if (bytes === undefined) return withoutBuffers(value);
    binaries.push(bytes);
    end += bytes.length;
    return `${mark}${end - bytes.length},${end}`;
  });
  const json = Buffer.from(text);
  const length = Buffer.alloc(lengthBytes);
  length.writeUInt32BE(json.length);
  return Buffer.concat([length, json, ...binaries]);
}

/** Binary values become `Buffer`s, which share the memory of `bytes`. */
export function decodeMessage(bytes: Buffer): unknown {
  const binariesAt = lengthBytes + bytes.readUInt32BE();
  const text = bytes.toString("utf8", lengthBytes, binariesAt);
  if (!text.includes('"\\u0000')) return JSON.parse(text);
  return JSON.parse(text, (_, value: unknown) => {
    if (typeof value !== "string" || !value.startsWith(mark)) return value;
    if (value[1] === mark) return value.slice(1);
    const offsets = value.slice(1).split(",");
    return bytes.subarray(...offsets.map((offset) => binariesAt + Number(offset)));
  });
}

function bytesOf(value: unknown): Uint8Array | undefined {
  if (ArrayBuffer.isView(value))
    return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  return value instanceof ArrayBuffer ? new Uint8Array(value) : undefined;
}

/** `Buffer.toJSON` runs before a replacer, and would turn each byte into a number. */
function withoutBuffers(parent: object): object {
  if (!Object.values(parent).some(Buffer.isBuffer)) return parent;
  const plain = (child: unknown) => bytesOf(child) ?? child;
  if (Array.isArray(parent)) return parent.map(plain);
  return Object.fromEntries(Object.entries(parent).map(([name, child]) => [name, plain(child)]));
}
