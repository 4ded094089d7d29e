import { EngineError } from "../base/errors.ts";

/**
 * Loads the optional etcd API. The specifier is built at run time because bundlers split a literal
 * dynamic import into its own file, which fails for single-file builds. The all-in-one package
 * includes the module (`tools/build/one-package`).
 *
 * @throws EngineError `INVALID_REQUEST` if a bundler has omitted the package
 */
export async function loadEtcd(): Promise<typeof import("../etcd/index.ts")> {
  const etcdPackage = ["@d-engine", "etcd"].join("/");
  try {
    return await import(/* @vite-ignore */ etcdPackage);
  } catch (cause) {
    const message =
      "the etcd API requires the package @d-engine/etcd, which is missing: mark d-engine as external in your bundler";
    throw new EngineError("INVALID_REQUEST", message, { cause });
  }
}
