import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { runTool } from "./run-tool.ts";

/** The package.json fields that the test registry serves and the checks read. */
export interface PackageManifest {
  readonly name: string;
  readonly version: string;
  readonly private?: boolean;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly exports?: Readonly<Record<string, Readonly<Record<string, string>>>>;
  readonly bin?: Readonly<Record<string, string>>;
}

/** A package as it would be published. */
export interface PackedPackage {
  readonly manifest: PackageManifest;
  /** Path of the archive. */
  readonly archive: string;
  readonly integrity: string;
  /** Paths of the files in the archive. */
  readonly files: readonly string[];
}

interface PackReport {
  readonly name: string;
  readonly filename: string;
  readonly integrity: string;
  readonly files: readonly { readonly path: string }[];
}

/** Packs the built checkout at `root` into `folder` as one package, and returns the archive's path. */
export async function packRoot(root: string, folder: string): Promise<string> {
  const args = ["pack", "--silent", "--ignore-scripts", "--pack-destination", folder];
  return join(folder, (await runTool("npm", args, { cwd: root })).trim());
}

/** Packs every public package of the built checkout at `root` into `folder`. */
export async function packPackages(root: string, folder: string): Promise<PackedPackage[]> {
  mkdirSync(folder, { recursive: true });
  const manifests = publicManifests(root);
  const selected = manifests.flatMap(({ name }) => ["--workspace", name]);
  const args = ["pack", "--json", "--ignore-scripts", "--pack-destination", folder, ...selected];
  const printed = await runTool("npm", args, { cwd: root });
  // Depending on the npm version, this is an array or an object keyed by name.
  const reports = Object.values(JSON.parse(printed) as Readonly<Record<string, PackReport>>);
  return manifests.map((manifest) => {
    const report = reports.find(({ name }) => name === manifest.name);
    if (report === undefined) throw new Error(`npm pack did not report ${manifest.name}`);
    return {
      manifest,
      archive: join(folder, report.filename),
      integrity: report.integrity,
      files: report.files.map(({ path }) => path),
    };
  });
}

/** Reads the manifests of the workspaces that can be packed. */
export function publicManifests(root: string): PackageManifest[] {
  const packages = join(root, "packages");
  return readdirSync(packages)
    .map((name) => readFileSync(join(packages, name, "package.json"), "utf8"))
    .map((text) => JSON.parse(text) as PackageManifest)
    .filter((manifest) => manifest.private !== true);
}
