import { createFileRegistry } from "@bufbuild/protobuf";

/**
 * Replaces `fileDesc` of protobuf-es for a descriptor that `decoded-descriptors.mjs` has decoded.
 * @param {string} json
 * @param {readonly import("@bufbuild/protobuf").DescFile[]} [imports]
 */
export function decodedFile(json, imports = []) {
  const file = JSON.parse(json);
  file.messageType.forEach(expandFields);
  const root = {
    ...file,
    $typeName: "google.protobuf.FileDescriptorProto",
    dependency: imports.map(({ proto }) => proto.name),
  };
  const registry = createFileRegistry(root, (name) => {
    return imports.find(({ proto }) => proto.name === name);
  });
  return registry.getFile(root.name);
}

/** Turns the arrays that stand for a message's fields back into objects. @param {any} message */
function expandFields(message) {
  /** @param {any[]} field */
  const expanded = ([name, number, label, type, jsonName, rest]) => {
    return { name, number, label, type, jsonName, ...rest };
  };
  message.field = message.field.map(expanded);
  message.nestedType.forEach(expandFields);
}
