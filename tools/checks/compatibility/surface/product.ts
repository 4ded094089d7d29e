import { existsSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

/** The modules of a checkout that define its user-facing surface. */
export interface Product {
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
  readonly WIRE_ERRORS: Module<"client/src/protocol/wire-errors">["WIRE_ERRORS"];
  readonly sessionNumberOf: Module<"client/src/protocol/wire-errors">["sessionNumberOf"];
  readonly DIAGNOSTICS_CHANNELS: Module<"server/src/observability/diagnostics">["DIAGNOSTICS_CHANNELS"];
}

interface Modules {
  "d-engine/src/cli/run-cli": typeof import("../../../../src/cli/run-cli.ts");
  "d-engine/src/cli/exit-codes": typeof import("../../../../src/cli/exit-codes.ts");
  "d-engine/src/config/schema": typeof import("../../../../src/host/config/schema.ts");
  "d-engine/src/config/upstream-keys": typeof import("../../../../src/host/config/upstream-keys.ts");
  "d-engine/src/config/read-value": typeof import("../../../../src/host/config/read-value.ts");
  "d-engine/src/internal": typeof import("../../../../src/host/internal.ts");
  "core/src/errors": typeof import("../../../../src/base/errors.ts");
  "client/src/protocol/wire-errors": typeof import("../../../../src/client/protocol/wire-errors.ts");
  "server/src/observability/diagnostics": typeof import("../../../../src/member/server/observability/diagnostics.ts");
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
  "client/src/protocol/wire-errors",
  "server/src/observability/diagnostics",
] as const satisfies readonly (keyof Modules)[];

/**
 * Loads the modules from a built checkout. Uses paths because they are not exported, and because
 * the checkout may not be this one.
 */
export async function loadProduct(root: string): Promise<Product> {
  const modules = await Promise.all(
    names.map(async (name) => {
      const path = join(root, "packages", `${name.replace("/src/", "/dist/")}.js`);
      // Up to 0.2.0, the client had no `protocol` folder.
      const found = existsSync(path) ? path : path.replace(/protocol[/\\](?=wire-errors)/, "");
      return (await import(pathToFileURL(found).href)) as object;
    }),
  );
  return { ...Object.assign({}, ...modules), root } as Product;
}
