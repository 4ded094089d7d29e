import { connectAdmin } from "d-engine/client";

/** Runs `verify`. Resolves to a problem unless every member has reported the same hash. */
export async function compareMembers(addresses: readonly string[]): Promise<string[]> {
  await using admin = connectAdmin(addresses, { timeoutMs: 60_000 });
  const { members } = await admin.verify();
  const isEqual = members.every(({ hash }) => hash !== undefined && hash === members[0]!.hash);
  return isEqual ? [] : [`verify did not find equal data: ${JSON.stringify(members)}`];
}
