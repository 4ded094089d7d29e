import { parse as parseTomlText } from "smol-toml";
import { parseAllDocuments } from "yaml";
import { resolveConfig } from "../../../src/host/config/resolve-config.ts";
import { readToml } from "../../../src/host/config/toml-file.ts";
import type { Block } from "./blocks.ts";

/**
 * Throws if a data block is invalid. TOML is validated as node settings, like `d-engine config
 * check`, unless it is marked `example`.
 */
export function checkData({ language, mark, code, page }: Block): void {
  switch (language) {
    case "json":
      JSON.parse(code);
      return;
    case "yaml":
      for (const { errors } of parseAllDocuments(code))
        if (errors[0] !== undefined) throw errors[0];
      return;
    case "toml":
      if (mark === "example") parseTomlText(code);
      else resolveConfig([readToml(code, page)]);
      return;
  }
}
