import { join } from "node:path";
import { pathToFileURL } from "node:url";

/** The parts of one checkout in which what users type and match on is declared. */
export interface Product {
  /** The folder of the checkout. */
  readonly root: string;
  readonly runCli: Module<"d-engine/src/cli/run-cli">["runCli"];
  readonly buildProgram: Module<"d-engine/src/cli/run-cli">["buildProgram"];
  readonly SETTINGS: Module<"d-engine/src/config/schema">["SETTINGS"];
  readonly UPSTREAM_KEYS: Module<"d-engine/src/config/upstream-keys">["UPSTREAM_KEYS"];
  readonly readValue: Module<"d-engine/src/config/read-value">["readValue"];
  readonly readToml: Module<"d-engine/src/internal">["readToml"];
  readonly readEnvironment: Module<"d-engine/src/internal">["readEnvironment"];
  readonly readFlags: Module<"d-engine/src/internal">["readFlags"];
  readonly resolveConfig: Module<"d-engine/src/internal">["resolveConfig"];
  readonly EXIT: Module<"d-engine/src/cli/exit-codes">["EXIT"];
  readonly ENGINE_ERRORS: Module<"core/src/errors">["ENGINE_ERRORS"];
  readonly WIRE_ERRORS: Module<"client/src/wire-errors">["WIRE_ERRORS"];
  readonly sessionNumberOf: Module<"client/src/wire-errors">["sessionNumberOf"];
  readonly DIAGNOSTICS_CHANNELS: Module<"server/src/observability/diagnostics">["DIAGNOSTICS_CHANNELS"];
}

interface Modules {
  "d-engine/src/cli/run-cli": typeof import("../../../../packages/d-engine/src/cli/run-cli.js");
  "d-engine/src/cli/exit-codes": typeof import("../../../../packages/d-engine/src/cli/exit-codes.js");
  "d-engine/src/config/schema": typeof import("../../../../packages/d-engine/src/config/schema.js");
  "d-engine/src/config/upstream-keys": typeof import("../../../../packages/d-engine/src/config/upstream-keys.js");
  "d-engine/src/config/read-value": typeof import("../../../../packages/d-engine/src/config/read-value.js");
  "d-engine/src/internal": typeof import("../../../../packages/d-engine/src/internal.js");
  "core/src/errors": typeof import("../../../../packages/core/src/errors.js");
  "client/src/wire-errors": typeof import("../../../../packages/client/src/protocol/wire-errors.js");
  "server/src/observability/diagnostics": typeof import("../../../../packages/server/src/observability/diagnostics.js");
}

type Module<Name extends keyof Modules> = Modules[Name];

const names = [
  "d-engine/src/cli/run-cli",
  "d-engine/src/cli/exit-codes",
  "d-engine/src/config/schema",
  "d-engine/src/config/upstream-keys",
  "d-engine/src/config/read-value",
  "d-engine/src/internal",
  "core/src/errors",
  "client/src/wire-errors",
  "server/src/observability/diagnostics",
] as const satisfies readonly (keyof Modules)[];

/**
 * Loads what was built of a checkout. By path and not by name, because these modules are no exports, and
 * because the checkout may be another than ours.
 */
export async function loadProduct(root: string): Promise<Product> {
  const modules = await Promise.all(
    names.map(async (name) => {
      const path = join(root, "packages", `${name.replace("/src/", "/dist/")}.js`);
      return (await import(pathToFileURL(path).href)) as object;
    }),
  );
  return { ...Object.assign({}, ...modules), root } as Product;
}
