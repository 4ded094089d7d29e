import { parse as parseTomlText } from "smol-toml";
import { parseAllDocuments } from "yaml";
import { readToml, resolveConfig } from "../../../packages/d-engine/src/internal.js";
import type { Block } from "./blocks.js";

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
