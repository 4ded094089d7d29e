import { silentLogger } from "../../../base/ports/logger.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { type FindMemberOptions, findAddedMember } from "../../node/joining/find-added-member.ts";
import { ProcessRef } from "../process-ref.ts";
import { NodeSecurity, type TlsUse } from "../security/node-security.ts";
import { joinTransport } from "../security/outbound.ts";
import { SECURITY_DEFAULTS, type SecuritySettings } from "../security/security-settings.ts";

/** Runs `findAddedMember` over the network, before the node has started. @internal */
export async function lookUpMember(
  options: Omit<FindMemberOptions, "connect" | "clock">,
  tls: { readonly settings: Partial<SecuritySettings>; readonly use: TlsUse } | undefined,
): ReturnType<typeof findAddedMember> {
  // The node opens the same files next, and logs their problems then.
  const settings = { ...SECURITY_DEFAULTS, ...tls?.settings };
  const security = await NodeSecurity.open(settings, silentLogger, tls?.use);
  try {
    const { connect } = joinTransport(security);
    // Nothing else keeps the process alive between attempts.
    return await new ProcessRef().during(
      findAddedMember({ ...options, connect, clock: nodeClock }),
    );
  } finally {
    security.close();
  }
}
