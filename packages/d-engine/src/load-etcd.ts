import { EngineError } from "@d-engine/core";

/**
 * Loads etcd's API, which few programs want. Bundlers make a file of its own of what is imported by name at
 * run time, and refuse to where a program is to be one file: so the name is put together here. The package of
 * all packages has it inside (`tools/build/one-package`).
 *
 * @throws EngineError `INVALID_REQUEST` where a bundle has left it out
 */
export async function loadEtcd(): Promise<typeof import("@d-engine/etcd")> {
  const etcdPackage = ["@d-engine", "etcd"].join("/");
  try {
    return await import(/* @vite-ignore */ etcdPackage);
  } catch (cause) {
    const message =
      "etcd's API needs the package @d-engine/etcd, which is missing: leave d-engine out of the bundle";
    throw new EngineError("INVALID_REQUEST", message, { cause });
  }
}
