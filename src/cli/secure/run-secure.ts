import { join } from "node:path";
import { EngineError } from "../../base/errors.ts";
import type { AuthAdmin } from "../../client/api/admin/auth-admin.ts";
import type { MemberInfo } from "../../client/api/client-types.ts";
import { parseEndpoints } from "../../wire/rpc/endpoints.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import { writePrivateFile } from "../private-file.ts";
import { withAdmin, withAuth } from "../remote-options.ts";
import { createAuthority, readAuthority } from "./authority.ts";
import {
  CERTIFICATE_YEARS,
  type Machine,
  writeClientFiles,
  writeNodeFiles,
} from "./machine-files.ts";

export interface SecureOptions {
  readonly dataDir: string;
  readonly out: string;
  readonly installDir: string;
  readonly timeout: number;
  readonly json: boolean;
}

/** Runs `d-engine secure`. Each step can be repeated. */
export async function runSecure(
  given: readonly string[],
  options: SecureOptions,
  io: CliIo,
): Promise<ExitCode> {
  const { out, installDir } = options;
  const addresses = checkedAddresses(given);
  const local = { ...options, endpoints: [] };
  const { members } = await withAdmin(local, (admin) => admin.members());
  const machines = machinesOf(addresses, members);
  const known = await readAuthority(out);
  if (known === undefined && members.length > 1) {
    refuse(
      "the other members would refuse a new authority; set --out to the folder of the first run",
    );
  }
  const authority = known ?? createAuthority(out);
  // Settings that open a port exist only once the store requires a login.
  await withAuth(local, (auth) => requireLogins(auth, join(out, "root.token")));
  const nodes = machines.map((machine) => {
    const folder = join(out, `node-${machine.id}`);
    writeNodeFiles(folder, authority, machine, installDir);
    return { id: machine.id, address: machine.address, folder };
  });
  const client = join(out, "client");
  writeClientFiles(client, authority);
  const lines = [
    `ok, authentication is on, and the certificates are valid for ${CERTIFICATE_YEARS} years`,
    ...nodes.map(({ folder, address }) => `copy ${folder} to ${installDir} on ${address}`),
    `copy ${client} to the machines that only connect`,
    `keep ${out} in a safe place: it gives full access, and renews the certificates`,
  ];
  io.out(`${options.json ? JSON.stringify({ nodes, client }) : lines.join("\n")}\n`);
  return EXIT.ok;
}

function checkedAddresses(given: readonly string[]): readonly string[] {
  const addresses = given.flatMap((address) => parseEndpoints([address]));
  for (const [at, address] of addresses.entries()) {
    if (addresses.indexOf(address) < at) refuse(`${address} is listed twice; list each node once`);
    if (/^(?:0\.0\.0\.0|\[::\]|unix):/.test(address)) {
      refuse(`other machines cannot connect to ${address}; use the machine's name or IP address`);
    }
  }
  return addresses;
}

function machinesOf(addresses: readonly string[], members: readonly MemberInfo[]): Machine[] {
  const isAlone = members.length === 1;
  for (const { id, address } of members) {
    const at = isAlone ? -1 : addresses.indexOf(address);
    if (id > addresses.length || (at >= 0 && at !== id - 1)) {
      refuse(`node ${id} is a member, so its address must be number ${id} in the list`);
    }
  }
  return addresses.map((address, at) => {
    const isOnlyMember = isAlone && members[0]?.id === at + 1;
    const others = addresses.filter((other) => other !== address);
    return { id: at + 1, address, join: isOnlyMember ? [] : others };
  });
}

/** Turns authentication on, which needs an administrator who can sign in. */
async function requireLogins(auth: AuthAdmin, tokenFile: string): Promise<void> {
  const { enabled, users } = await auth.describe();
  if (enabled) return;
  const root = users.find(({ name }) => name === "root");
  if (root === undefined) await auth.addUser("root");
  if (!root?.roles.includes("root")) await auth.grantRole("root", "root");
  if (root?.tokens.includes("secure")) await auth.deleteToken("root", "secure");
  writePrivateFile(tokenFile, `${await auth.createToken("root", "secure")}\n`);
  await auth.enable();
}

function refuse(message: string): never {
  throw new EngineError("INVALID_REQUEST", message);
}
