import { isIP } from "node:net";
import { thisHost } from "../../../member/server/bootstrap/own-member.ts";
import type { EtcdFlags } from "./etcd-flags.ts";
import { type EtcdUrl, isWildcard, leadToSamePort, parseUrl, urlsOf } from "./urls.ts";

/** This member's name and URLs, and the cluster that its flags describe. */
export interface MemberSettings {
  readonly name: string;
  readonly clientUrls: readonly EtcdUrl[];
  readonly peerUrls: readonly EtcdUrl[];
  /** The peer URL that other members dial. */
  readonly dialed: EtcdUrl;
  /** The peer address of each member in `--initial-cluster`, in the same order on all members. */
  readonly initialAddresses: readonly string[];
}

export const DEFAULT_CLIENT_URL = "http://localhost:2379";
export const DEFAULT_PEER_URL = "http://localhost:2380";

export function memberName(flags: EtcdFlags): string {
  return flags.get("name") ?? "default";
}

/**
 * Applies etcd's defaults, and checks that the flags agree. On a restart, `--initial-cluster` may
 * be outdated or missing, because the data directory knows the members.
 *
 * @throws ConfigError
 */
export async function memberSettings(flags: EtcdFlags, isNew: boolean): Promise<MemberSettings> {
  const name = memberName(flags);
  const cluster = initialCluster(flags);
  const listed = cluster.get(name);
  const advertised = urlsOf(flags, "initial-advertise-peer-urls") ?? listed ?? ownPeerUrls(flags);
  const agrees = listed !== undefined && (await areSameUrls(listed, advertised));
  if (isNew && cluster.size > 0 && !agrees) throw disagreement(flags, listed, advertised);
  const own = agrees ? listed : advertised;
  const members = agrees ? [...cluster.values()] : [own];
  const isSecure = [true, false].find((wanted) =>
    members.every((urls) => urls.some((url) => url.isSecure === wanted)),
  );
  if (isSecure === undefined && isNew) {
    throw flags.error("initial-cluster", "mixes http and https", "use one scheme for all members");
  }
  const dialedOf = (urls: readonly EtcdUrl[]): EtcdUrl =>
    urls.find((url) => url.isSecure === isSecure) ?? urls[0]!;
  const initialAddresses = members.map((urls) => dialedOf(urls).address).sort();
  const twice = initialAddresses.find((address, at) => address === initialAddresses[at + 1]);
  if (twice !== undefined) {
    throw flags.error("initial-cluster", `has ${twice} twice`, "give each member its own URL");
  }
  const clientUrls = ownClientUrls(flags);
  const peerUrls = own.length < advertised.length ? advertised : own;
  return { name, clientUrls, peerUrls, dialed: dialedOf(own), initialAddresses };
}

/** Parses `name=URL,name=URL`, in which a name is repeated for each of its URLs. */
function initialCluster(flags: EtcdFlags): ReadonlyMap<string, readonly EtcdUrl[]> {
  const cluster = new Map<string, EtcdUrl[]>();
  const parts = flags.get("initial-cluster")?.split(",") ?? [];
  for (const part of new Set(parts.map((text) => text.trim()).sort())) {
    if (part === "") continue;
    const [, name, url] = /^([^=]*)=(.*)$/.exec(part) ?? [];
    if (name === undefined || url === undefined) {
      const problem = `has the entry ${JSON.stringify(part)}`;
      throw flags.error("initial-cluster", problem, "write each as NAME=URL");
    }
    cluster.set(name, [...(cluster.get(name) ?? []), parseUrl(flags, "initial-cluster", url)]);
  }
  // etcd treats its default as not set, which matters for files that spell out all defaults.
  const isDefault = flags.get("initial-cluster") === `default=${DEFAULT_PEER_URL}`;
  return isDefault ? new Map() : cluster;
}

/** Whether each listed URL is also advertised. `member add` may have listed only the first one. */
async function areSameUrls(listed: readonly EtcdUrl[], advertised: readonly EtcdUrl[]) {
  for (const one of listed) {
    const others = advertised.filter(({ isSecure }) => isSecure === one.isSecure);
    const matches = others.map((other) => leadToSamePort(one.address, other.address));
    if (!(await Promise.all(matches)).includes(true)) return false;
  }
  return true;
}

function disagreement(
  flags: EtcdFlags,
  listed: readonly EtcdUrl[] | undefined,
  advertised: readonly EtcdUrl[],
): Error {
  const name = JSON.stringify(memberName(flags));
  if (listed === undefined) {
    const fix = `add it, or correct ${flags.keyOf("name")}`;
    return flags.error("initial-cluster", `has no member named ${name}`, fix);
  }
  const shown = (urls: readonly EtcdUrl[]): string => urls.map(({ text }) => text).join(",");
  const problem =
    `lists ${shown(listed)} for ${name}, but ${flags.keyOf("initial-advertise-peer-urls")} ` +
    `is ${shown(advertised)}`;
  return flags.error("initial-cluster", problem, "use the same URLs in both");
}

/** Without an advertised URL, a member is where it listens. */
function ownPeerUrls(flags: EtcdFlags): readonly EtcdUrl[] {
  const first = urlsOf(flags, "listen-peer-urls")?.find(({ tcp }) => tcp?.port !== 0);
  const text = first === undefined ? DEFAULT_PEER_URL : reachableUrl(first);
  return [parseUrl(flags, "initial-advertise-peer-urls", text)];
}

function reachableUrl(url: EtcdUrl): string {
  if (!isWildcard(url)) return url.text;
  const host = thisHost.addresses().find((address) => isIP(address) === 4) ?? "localhost";
  return `${url.isSecure ? "https" : "http"}://${host}:${url.tcp?.port}`;
}

function ownClientUrls(flags: EtcdFlags): readonly EtcdUrl[] {
  const flag = "advertise-client-urls";
  const advertised = urlsOf(flags, flag);
  if (advertised !== undefined) return advertised;
  const [first] = urlsOf(flags, "listen-client-urls") ?? [];
  // etcd demands this flag on the command line and in variables, but not in a file.
  if (first !== undefined && flags.given.get("listen-client-urls")?.origin !== "file") {
    const problem = `is required with ${flags.keyOf("listen-client-urls")}`;
    throw flags.error(flag, problem, "set it to the URLs at which clients reach this member");
  }
  const isKnown = first !== undefined && first.tcp?.port !== 0;
  return [parseUrl(flags, flag, isKnown ? reachableUrl(first) : DEFAULT_CLIENT_URL)];
}
