import { spawnSync } from "node:child_process";
import { join } from "node:path";

/**
 * FILE is buf's strictest category: generated code, binary encoding and JSON must all stay
 * compatible. Additions are allowed.
 */
const config = JSON.stringify({ version: "v2", breaking: { use: ["FILE"] } });

/** Builds a buf image of a checkout's .proto files, as the baseline for later checks. */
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
  // Exit code 100 means that buf found breaking changes. Any other nonzero code is a failure.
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

/** Runs the checkout's own buf, offline, in the proto root folder. */
function buf(root: string, args: readonly string[]) {
  const program = join(root, "node_modules", "@bufbuild", "buf", "bin", "buf");
  const cwd = join(root, "packages", "proto", "proto");
  return spawnSync(process.execPath, [program, ...args], { cwd });
}
