import type { Command } from "commander";
import { Option } from "commander";
import type { CliIo } from "../cli-io.ts";
import type { Finish } from "../finish.ts";
import { readDurationMs, readLeaseId } from "../numbers.ts";
import { addRemoteOptions, type RemoteOptions } from "../remote-options.ts";
import {
  type GrantCommandOptions,
  grantLease,
  keepLeaseAlive,
  listLeases,
  revokeLease,
  showLease,
  type TimeToLiveCommandOptions,
} from "../run-lease.ts";

const EXAMPLES = `
Examples:
  d-engine lease grant 30s
  d-engine put service/a 10.0.0.7:80 --lease 42
  d-engine lease keep-alive 42
  d-engine lease time-to-live 42 --keys
  d-engine lease revoke 42

When a lease is revoked or expires, its keys are deleted. The exit code is 3 if
the lease does not exist.`;

export function addLeaseCommand(program: Command, io: CliIo, finish: Finish): void {
  const lease = program.command("lease").description("grant, renew and revoke leases");
  lease.addHelpText("after", EXAMPLES);
  addGrant(lease, io, finish);
  addKeepAlive(lease, io, finish);
  addTimeToLive(lease, io, finish);
  addRemoteOptions(
    lease
      .command("revoke")
      .description("revoke a lease and delete its keys")
      .argument("<id>", "lease id", readLeaseId),
  ).action((id: number, options: RemoteOptions) =>
    finish("writes", options, () => revokeLease(id, options, io)),
  );
  addRemoteOptions(lease.command("list").description("print the ids of all leases")).action(
    (options: RemoteOptions) => finish("reads", options, () => listLeases(options, io)),
  );
}

function addGrant(lease: Command, io: CliIo, finish: Finish): void {
  const grant = lease
    .command("grant")
    .description("grant a lease, which expires unless it is renewed")
    .argument("<time>", "time to live, such as 30s", readDurationMs)
    .addOption(
      new Option("--id <id>", "id of the new lease (default: chosen by the cluster)").argParser(
        readLeaseId,
      ),
    );
  addRemoteOptions(grant).action((ttlMs: number, options: GrantCommandOptions) =>
    finish("writes", options, () => grantLease(ttlMs, options, io)),
  );
}

function addKeepAlive(lease: Command, io: CliIo, finish: Finish): void {
  const keepAlive = lease
    .command("keep-alive")
    .description("renew a lease until you stop this command")
    .argument("<id>", "lease id", readLeaseId)
    .option("--once", "renew the lease once and exit", false);
  addRemoteOptions(keepAlive).action(
    (id: number, options: RemoteOptions & { readonly once: boolean }) =>
      finish("writes", options, () => keepLeaseAlive(id, options, io)),
  );
}

function addTimeToLive(lease: Command, io: CliIo, finish: Finish): void {
  const timeToLive = lease
    .command("time-to-live")
    .description("print how much time a lease has left")
    .argument("<id>", "lease id", readLeaseId)
    .option("--keys", "also print the keys attached to the lease", false);
  addRemoteOptions(timeToLive).action((id: number, options: TimeToLiveCommandOptions) =>
    finish("reads", options, () => showLease(id, options, io)),
  );
}
