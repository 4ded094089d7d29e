import { createFileRegistry } from "@bufbuild/protobuf";

/**
 * Replaces `fileDesc` of protobuf-es for a descriptor that `decoded-descriptors.mjs` has decoded.
 * @param {string} json
 * @param {readonly import("@bufbuild/protobuf").DescFile[]} [imports]
 */
export function decodedFile(json, imports = []) {
  const root = {
    ...JSON.parse(json),
    $typeName: "google.protobuf.FileDescriptorProto",
    dependency: imports.map(({ proto }) => proto.name),
  };
  const registry = createFileRegistry(root, (name) => {
    return imports.find(({ proto }) => proto.name === name);
  });
  return registry.getFile(root.name);
}
