/**
 * Bundles the console's page into one script, one stylesheet and an icon, and embeds them in a
 * JavaScript module. Bundlers and file tracers carry a module along, but miss files that are read.
 */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "rolldown";
import { root } from "./entries.mjs";

const web = join(root, "src/console/web");
const charts = join(root, "node_modules/uplot/dist");

/** Returns the text of a module that exports the `PageFiles` of `src/console/assets.ts`. */
export async function consolePage() {
  const styles = [read(charts, "uPlot.min.css"), read(web, "style.css"), read(web, "queues.css")];
  const files = [
    { file: "main.js", contentType: "text/javascript; charset=utf-8", body: await script() },
    { file: "style.css", contentType: "text/css; charset=utf-8", body: styles.join("\n") },
    { file: "icon.svg", contentType: "image/svg+xml", body: read(web, "icon.svg") },
  ];
  let html = read(web, "index.html");
  const assets = files.map(({ file, ...asset }) => {
    const hash = createHash("sha256").update(asset.body).digest("hex").slice(0, 16);
    // Without an extension, no development server or proxy takes the URL for a file of its own.
    const name = file.replace(/\.\w+$/, `-${hash}`);
    html = html.replaceAll(`"./${file}"`, `"?asset=${name}"`);
    return [name, asset];
  });
  return `exports.html = ${JSON.stringify(html)};\nexports.assets = new Map(${JSON.stringify(assets)});\n`;
}

async function script() {
  const { output } = await build({
    cwd: root,
    input: join(web, "main.ts"),
    platform: "browser",
    transform: { target: "es2022", inject: { uPlot: "uplot" } },
    write: false,
    output: { format: "esm", minify: true, comments: false },
  });
  return output[0].code;
}

/** @param {string} folder @param {string} name */
function read(folder, name) {
  return readFileSync(join(folder, name), "utf8");
}
