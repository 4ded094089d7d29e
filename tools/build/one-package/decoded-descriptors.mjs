/**
 * Decodes the protobuf descriptors of the generated code at build time. At run time, protobuf-es
 * would first build the schema of `descriptor.proto` and then decode each file by reflection, which
 * costs more than all the rest of an import.
 */
import { fileURLToPath } from "node:url";
import { fromBinary } from "@bufbuild/protobuf";
import { protoCamelCase } from "@bufbuild/protobuf/reflect";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";

const runtime = fileURLToPath(new URL("decoded-file.mjs", import.meta.url));
const fileDescCall = /\bfileDesc\("([\w+/=]+)"/;
/** Fields that protobuf-es does not read when it builds the schemas. */
const unusedKeys = /^\$|^reserved|^extensionRange$|Dependency$/;

/** A plugin for the bundler. */
export const decodedDescriptors = {
  name: "decoded-descriptors",
  /** @param {string} code @param {string} id */
  transform(code, id) {
    const [call, base64] = fileDescCall.exec(code) ?? [];
    if (call === undefined || base64 === undefined || id.includes("node_modules")) return undefined;
    const decoded = code.replace(call, () => `decodedFile(${JSON.stringify(jsonOf(base64))}`);
    return `import { decodedFile } from ${JSON.stringify(runtime)};\n${decoded}`;
  },
};

/** Returns the argument of `decodedFile` for that of `fileDesc`. @param {string} base64 */
export function jsonOf(base64) {
  const file = fromBinary(FileDescriptorProtoSchema, Buffer.from(base64, "base64"));
  return JSON.stringify(file, (key, value) => {
    if (unusedKeys.test(key)) return undefined;
    const isField = value?.$typeName === "google.protobuf.FieldDescriptorProto";
    // The generator leaves out JSON names that follow from the field's name.
    return isField ? { ...value, jsonName: value.jsonName || protoCamelCase(value.name) } : value;
  });
}
