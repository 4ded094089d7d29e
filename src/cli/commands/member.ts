import { type Command, InvalidArgumentError, Option } from "commander";
import type { ClusterMembers } from "../../client/api/admin/cluster-admin.ts";
import type { MemberInfo } from "../../client/api/client-types.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import type { Finish } from "../finish.ts";
import { readId, readIds } from "../node-ids.ts";
import { escaped } from "../printable.ts";
import { addRemoteOptions, type RemoteOptions, withAdmin } from "../remote-options.ts";

interface ChangeCommandOptions extends RemoteOptions {
  readonly ifVersion?: number;
}

interface AddCommandOptions extends ChangeCommandOptions {
  readonly readOnly: boolean;
}

interface ReplaceCommandOptions extends RemoteOptions {
  readonly force: boolean;
}

const EXAMPLES = `
Examples:
  d-engine member list
  d-engine member add 4 10.0.0.4:9081
  d-engine member promote 4 5
  d-engine member replace 3
  d-engine member remove 3 --if-version 17

A change is rejected while another one is in progress, or if it would leave no reachable majority.
A change to several nodes is atomic. If replace is interrupted, it prints the command to run again.`;

export function addMemberCommand(program: Command, io: CliIo, finish: Finish): void {
  const member = program.command("member").description("list and change cluster members");
  member.addHelpText("after", EXAMPLES);
  addRemoteOptions(
    member.command("list").description("list the members, their voting status and the leader"),
  ).action((options: RemoteOptions) => finish("reads", options, () => list(options, io)));
  addChangeOptions(
    member
      .command("add")
      .description(
        "add a node as a learner; once caught up, it becomes a voter if the number of voters " +
          "stays odd, so a fourth node waits for a fifth or for member promote",
      )
      .argument("<id>", "id of the new node", readId)
      .argument("<host:port>", "address that peers and clients use to reach the node")
      .option("--read-only", "add a permanent learner that serves reads and never votes", false),
  ).action((id: number, address: string, options: AddCommandOptions) =>
    finish("writes", options, () => add(id, address, options, io)),
  );
  addChangeOptions(
    member
      .command("remove")
      .description("remove members; their nodes shut down")
      .argument("<id...>", "member ids", readIds),
  ).action((ids: readonly number[], options: ChangeCommandOptions) =>
    finish("writes", options, () => remove(ids, options, io)),
  );
  addRemoteOptions(
    member
      .command("replace")
      .description("let an empty node replace a member that has lost its data")
      .argument("<id>", "member id", readId)
      .argument("[host:port]", "the member's new address; needed if it has already been removed")
      .option("--force", "replace the member even if it is running", false),
  ).action((id: number, address: string | undefined, options: ReplaceCommandOptions) =>
    finish("writes", options, () => replace(id, address, options, io)),
  );
  addChangeOptions(
    member
      .command("promote")
      .description("promote learners to voters immediately")
      .argument("<id...>", "learner ids", readIds),
  ).action((ids: readonly number[], options: ChangeCommandOptions) =>
    finish("writes", options, () => promote(ids, options, io)),
  );
}

async function list(options: RemoteOptions, io: CliIo): Promise<ExitCode> {
  let members = await withAdmin(options, (admin) => admin.members());
  // On a directory's socket, a node gives that socket as its address.
  if (members.members.length > 1 && members.members.some(({ address }) => /^unix:/.test(address)))
    members = await withAdmin({ ...options, asksEngine: true }, (admin) => admin.members());
  if (options.json) io.out(`${JSON.stringify(jsonMembers(members))}\n`);
  else io.out(`${humanMembers(members).join("\n")}\n`);
  return EXIT.ok;
}

async function add(
  id: number,
  address: string,
  options: AddCommandOptions,
  io: CliIo,
): Promise<ExitCode> {
  const status = options.readOnly ? "readOnly" : "promotable";
  const { version } = await withAdmin(options, (admin) =>
    admin.addMember({ id, address, status }, versionOption(options)),
  );
  const start = `d-engine start --data-dir ./data-${id} --node-id ${id} --listen ${address}`;
  const join = options.dataDir === undefined ? options.endpoints.join(",") : "MEMBER:PORT";
  const security = "give it the cluster's TLS settings and cluster_secret, if any";
  const next = `start it, or your application, with its files from "d-engine secure"; or ${security}, and start it with: ${start} --join ${join}`;
  report(options, io, version, `node ${id} at ${address} is a learner; ${next}`);
  return EXIT.ok;
}

async function remove(
  ids: readonly number[],
  options: ChangeCommandOptions,
  io: CliIo,
): Promise<ExitCode> {
  const { version } = await withAdmin(options, (admin) =>
    admin.removeMember(ids, versionOption(options)),
  );
  report(options, io, version, `removed node ${ids.join(", ")}`);
  return EXIT.ok;
}

async function replace(
  id: number,
  address: string | undefined,
  options: ReplaceCommandOptions,
  io: CliIo,
): Promise<ExitCode> {
  const { force } = options;
  const { version } = await withAdmin(options, (admin) =>
    admin.replaceMember(id, { force, ...(address === undefined ? {} : { address }) }),
  );
  const next = "start it on an empty data directory, with the settings that it had";
  report(options, io, version, `the place of node ${id} is free; ${next}`);
  return EXIT.ok;
}

async function promote(
  ids: readonly number[],
  options: ChangeCommandOptions,
  io: CliIo,
): Promise<ExitCode> {
  const { version } = await withAdmin(options, (admin) =>
    admin.promoteMember(ids, versionOption(options)),
  );
  report(options, io, version, `node ${ids.join(", ")} votes`);
  return EXIT.ok;
}

function addChangeOptions(command: Command): Command {
  return addRemoteOptions(command).addOption(
    new Option(
      "--if-version <n>",
      "apply the change only if the membership has this version (see member list)",
    ).argParser(readVersion),
  );
}

function readVersion(text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("It must be a version number from member list.");
}

function versionOption({ ifVersion }: ChangeCommandOptions): { readonly version?: number } {
  return ifVersion === undefined ? {} : { version: ifVersion };
}

function report(options: RemoteOptions, io: CliIo, version: number, done: string): void {
  if (options.json) io.out(`${JSON.stringify({ version })}\n`);
  else io.out(`ok, version ${version}: ${done}\n`);
}

function jsonMembers({ version, leaderId, members }: ClusterMembers): object {
  return { version, leaderId: leaderId ?? null, members };
}

function humanMembers({ version, leaderId, members }: ClusterMembers): readonly string[] {
  const leader = leaderId === undefined ? "nobody leads" : `node ${leaderId} leads`;
  const lines = members.map((member) => `member     ${memberLine(member)}`);
  return [`version    ${version}, ${leader}`, ...lines];
}

function memberLine({ id, address, status, zone }: MemberInfo): string {
  const standing = {
    active: "voter",
    promotable: "learner, to be a voter",
    readOnly: "learner for good",
  };
  const place = zone === undefined ? "" : ` in zone ${escaped(Buffer.from(zone))}`;
  return `node ${id} at ${address}${place}, ${standing[status]}`;
}
