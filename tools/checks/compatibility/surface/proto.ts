import { spawnSync } from "node:child_process";
import { join } from "node:path";

/**
 * By file, which is the strictest: generated code stays the same for its users, and so do the bytes and
 * the JSON of every message. New files, services, methods, messages and fields are fine.
 */
const config = JSON.stringify({ version: "v2", breaking: { use: ["FILE"] } });

/** The .proto files of a checkout as one image, against which later ones are checked. */
export function buildProtoImage(root: string): Uint8Array {
  const { status, stdout, stderr } = buf(root, ["build", ".", "--exclude-source-info", "-o", "-"]);
  if (status !== 0) throw new Error(`buf build failed with exit code ${status}\n${stderr}`);
  return stdout;
}

/** Finds changes that break clients generated from the .proto files of these releases. */
export function findProtoBreaks(
  root: string,
  released: string,
  versions: readonly string[],
): string[] {
  const images = versions.map((version) => join(released, version, "proto.binpb"));
  return [...new Set(images.flatMap((image) => breaksAgainst(root, image)))];
}

function breaksAgainst(root: string, image: string): string[] {
  const args = ["breaking", ".", "--against", image, "--config", config, "--error-format", "json"];
  const { status, stdout, stderr } = buf(root, args);
  // 100: it has something to tell. Whatever else is not 0 has looked at nothing.
  if (status !== 0 && status !== 100) {
    throw new Error(`buf breaking failed with exit code ${status}\n${stderr}`);
  }
  return stdout
    .toString()
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line) as { readonly path?: string; readonly message: string })
    .map(({ path = "a file that is gone", message }) => `${path}: ${message}`);
}

/** The program of the checkout, which opens no connection; started where its modules begin. */
function buf(root: string, args: readonly string[]) {
  const program = join(root, "node_modules", "@bufbuild", "buf", "bin", "buf");
  const cwd = join(root, "packages", "proto", "proto");
  return spawnSync(process.execPath, [program, ...args], { cwd });
}
