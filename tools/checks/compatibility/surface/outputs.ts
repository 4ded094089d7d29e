import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { capture } from "../../../../test/host/captured-io.ts";
import { runTool } from "../../packages/run-tool.ts";
import type { SurfaceList } from "./frozen-list.ts";
import { shapeOf } from "./json-shape.ts";
import type { Product } from "./product.ts";

/**
 * Order matters: each command relies on the state left by earlier ones. `FOLDER` is replaced with a
 * temporary folder in which `secret` holds a password.
 */
const commands = `
  put a hello --json
  put a goodbye --json
  put b 1 --json
  get a
  get a --json
  get missing
  get missing --json
  get a --prefix --json
  get a --prefix --rev 3 --json
  get a --count-only --json
  scan
  scan --json
  cas a goodbye hello --json
  cas a nonsense hello --json
  txn FOLDER/script.txt
  txn FOLDER/script.json --json
  watch "" --prefix --rev 1 --count 1 --json
  lease grant 60s --id 42 --json
  put c 1 --lease 42 --json
  lease list --json
  lease time-to-live 42 --keys --json
  lease keep-alive 42 --once --json
  lease revoke 42 --json
  lease revoke 42
  delete b --json
  delete b
  compact 2 --json
  get a --rev 1 --json
  status --json
  member list --json
  snapshot save FOLDER/backup --json
  snapshot inspect FOLDER/backup --json
  snapshot restore FOLDER/backup --data-dir FOLDER/restored --json
  repair --data-dir FOLDER/restored --json
  config check --json
  config print --json
  config defaults --json
  role add readers --json
  role grant-permission readers read config/ --prefix --json
  role get readers --json
  role list --json
  role revoke-permission readers config/ --prefix --json
  user add root --new-password-file FOLDER/secret --json
  user grant-role root root --json
  user passwd root --new-password-file FOLDER/secret --json
  user create-token root build --json
  user delete-token root build --json
  user get root --json
  user list --json
  user add mailer --queue mails --key-prefix sent/ --new-token-file FOLDER/token --json
  role grant-permission readers read --queue mails --lock invoices --json
  role get mailer --json
  role revoke-permission readers --queue mails --lock invoices --json
  auth status --json
  auth enable --json
  put a 1 --json
  put a 1 --user root --password-file FOLDER/secret --json`;

/** Runs the commands against live nodes, and records their exit codes and output. */
export async function readOutputs(
  product: Product,
  endpoints: string,
  folder: string,
): Promise<SurfaceList> {
  writeFileSync(join(folder, "secret"), "a good password\n");
  writeFileSync(join(folder, "script.txt"), 'exists("a")\n\nget a\n\n');
  const steps =
    '{"then": [{"kind": "put", "key": "d", "value": "1"}, {"kind": "range", "keys": "a"}]}';
  writeFileSync(join(folder, "script.json"), steps);
  return await runAll(product, commands, folder, ["-e", endpoints]);
}

/** Commands that reach the node through its data directory, and those that 0.1.0 did not have. */
const localCommands = `
  put local 1 --ttl 60s --json
  put local 2 --keep-lease --json
  get local
  get local --json
  member list --json
  member replace 9 --json
  snapshot save FOLDER/backup --json
  snapshot restore FOLDER/backup --data-dir FOLDER/survivor --json
  rescue --data-dir FOLDER/survivor --json
  etcd export FOLDER/etcd.db --json
  etcd import --from FOLDER/etcd.db --data-dir FOLDER/imported --json
  secure 127.0.0.1:9081 127.0.0.1:9082 --data-dir FOLDER/survivor --out FOLDER/secrets --json
  put batch/1 1 --json
  delete batch/ --prefix --batches --json`;

/** Like `readOutputs` for `--data-dir`. Also records the variables that `lock` and `elect` set. */
export async function readLocalOutputs(
  product: Product,
  dataDir: string,
  folder: string,
): Promise<SurfaceList> {
  const target = ["--data-dir", dataDir];
  const found = { ...(await runAll(product, localCommands, folder, target)) };
  // Real processes, because the child inherits their stdout.
  const program = join(product.root, "packages", "d-engine", "bin", "d-engine.js");
  const child = [process.execPath, "--print", "Object.keys(process.env).join(' ')"];
  for (const command of ["lock job", "elect job"]) {
    const args = [program, ...command.split(" "), ...target, "--", ...child];
    const printed = await runTool(process.execPath, args, { env: { PATH: process.env.PATH } });
    found[`d-engine ${command}, variables`] = (printed.match(/\bD_ENGINE_\w+/g) ?? []).sort();
  }
  return found;
}

const needsNoNode =
  /^(?:config|repair|rescue|secure|snapshot (?:choose|inspect|list|restore)|etcd import)/;

/** `target` is appended to each command that needs a node. */
export async function runAll(
  product: Product,
  lines: string,
  folder: string,
  target: readonly string[],
): Promise<SurfaceList> {
  const found: [string, readonly string[]][] = [];
  for (const command of lines.split("\n").map((line) => line.trim())) {
    if (command === "") continue;
    const words = command
      .split(" ")
      .map((word) => word.replace("FOLDER", folder).replace('""', ""));
    const isRemote = !needsNoNode.test(command);
    const { io, result } = capture();
    const code = await product.runCli([...words, ...(isRemote ? target : [])], io);
    const { out } = result();
    const printed = words.includes("--json")
      ? shapeOfLines(out)
      : [`prints ${JSON.stringify(out)}`];
    found.push([`d-engine ${command}`, [`exit code ${code}`, ...printed]]);
  }
  return Object.fromEntries(found);
}

/** Accepts either a single JSON value or one value per line. */
function shapeOfLines(out: string): string[] {
  try {
    return out === "" ? [] : shapeOf(JSON.parse(out));
  } catch {
    const lines = out.split("\n").filter((line) => line !== "");
    return [...new Set(lines.flatMap((line) => shapeOf(JSON.parse(line))))];
  }
}
