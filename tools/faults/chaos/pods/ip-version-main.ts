/**
 * Runs three pods in an IPv4-only or IPv6-only network, and writes a key through each. Must run
 * inside `isolated`, which also cleans up the pods. Takes an `IpVersionRun` as a JSON argument.
 */

import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { connect } from "d-engine/client";
import { NodeProcess } from "../../../harness/index.ts";

export interface IpVersionRun {
  readonly version: 4 | 6;
  readonly folder: string;
  readonly pods: readonly { readonly name: string; readonly env: Record<string, string> }[];
  /** A command that must succeed inside each pod. */
  readonly healthCheck: readonly string[];
}

const readyTimeoutMs = 60_000;
const { version, folder, pods, healthCheck } = JSON.parse(process.argv[2]!) as IpVersionRun;
const ipOf = (host: number): string => (version === 6 ? `fd00::${host}` : `10.0.0.${host}`);
const network = version === 6 ? "/64 nodad" : "/24";
const disableIpv6 = `echo ${version === 6 ? 0 : 1} > /proc/sys/net/ipv6/conf/all/disable_ipv6`;
const started: NodeProcess[] = [];

function shell(script: string): void {
  execFileSync("sh", ["-ec", script]);
}

function startPod(host: number, { name, env }: IpVersionRun["pods"][number]): void {
  shell(`
    ip netns add pod${host}
    ip link add veth${host} type veth peer name eth0 netns pod${host}
    ip link set veth${host} master pods up
    ip netns exec pod${host} sh -ec '${disableIpv6}
      ip link set lo up; ip link set eth0 up; ip address add ${ipOf(host)}${network} dev eth0'`);
  const enter = ["ip", "netns", "exec", `pod${host}`, "unshare", "--uts", "sh", "-ec"];
  const named = ['echo "$0" > /proc/sys/kernel/hostname; exec "$@"', name.split(".")[0]!];
  const pod = new NodeProcess(["start", "--data-dir", join(folder, name)], {
    prefix: [...enter, ...named],
    env: { PATH: process.env.PATH, ...env },
  });
  pod.child.stderr?.pipe(process.stderr);
  started.push(pod);
}

/** Probes the pod at its own address, as the kubelet does. */
async function waitReady(host: number): Promise<void> {
  const url = `http://${version === 6 ? `[${ipOf(host)}]` : ipOf(host)}:9091/health/ready`;
  const deadlineMs = performance.now() + readyTimeoutMs;
  for (;;) {
    const status = await fetch(url).then((response) => response.status, String);
    if (status === 200) return;
    if (performance.now() > deadlineMs) throw new Error(`${url}: ${status}`);
    await delay(100);
  }
}

const hosts = join(folder, "hosts");
writeFileSync(hosts, pods.map(({ name }, at) => `${ipOf(at + 1)} ${name}\n`).join(""));
execFileSync("mount", ["--bind", hosts, "/etc/hosts"]);
shell(`
  ip link add pods type bridge; ip link set pods up
  ip address add ${ipOf(100)}${network} dev pods`);
for (const [at, pod] of pods.entries()) startPod(at + 1, pod);
for (const [at, { name }] of pods.entries()) {
  await waitReady(at + 1);
  execFileSync("ip", ["netns", "exec", `pod${at + 1}`, ...healthCheck]);
  const client = await connect([`${name}:9081`], { readyTimeoutMs, timeoutMs: readyTimeoutMs });
  console.log((await client.put("pod", name)).revision);
  await client.close();
}
await Promise.all(started.map((pod) => pod.kill("SIGKILL")));
