// @group processes
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { NodeSecurity } from "../../../src/member/server/security/node-security.ts";
import {
  SECURITY_DEFAULTS,
  type SecuritySettings,
} from "../../../src/member/server/security/security-settings.ts";
import { Authority, hasOpenssl, type Issued } from "../certificates.ts";

describe.skipIf(!hasOpenssl)("a certificate that members would reject (needs openssl)", () => {
  let directory: string;
  let authority: Authority;
  let certificates: Readonly<Record<string, Issued>>;
  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), "tls-usage-"));
    authority = new Authority(directory);
    const issue = (name: string, more: string) => authority.issue(name, "IP:127.0.0.1", more);
    certificates = {
      both: issue("both", "extendedKeyUsage=serverAuth,clientAuth"),
      server: issue("server", "extendedKeyUsage=serverAuth"),
      nextServer: issue("next-server", "extendedKeyUsage=serverAuth"),
      client: issue("client", "extendedKeyUsage=clientAuth"),
      noSigning: issue("no-signing", "keyUsage=keyEncipherment"),
      foreign: new Authority(directory, "other-ca").issue("foreign", "IP:127.0.0.1"),
    };
  });
  afterAll(() => rmSync(directory, { recursive: true }));

  async function startWith(first: string, settings: Partial<SecuritySettings> = {}) {
    const files = { tlsCert: join(directory, "tls.crt"), tlsKey: join(directory, "tls.key") };
    const install = (name: string): void => {
      copyFileSync(certificates[name]!.certFile, files.tlsCert);
      copyFileSync(certificates[name]!.keyFile, files.tlsKey);
    };
    install(first);
    const lines: string[] = [];
    const log = (line: string): void => void lines.push(line);
    const mutual = { tlsCa: authority.caFile, tlsClientAuth: "require" } as const;
    const security = await NodeSecurity.open(
      { ...SECURITY_DEFAULTS, ...files, ...mutual, ...settings },
      { info: () => undefined, warn: log, error: log },
    );
    onTestFinished(() => security.close());
    /** Installs and reloads a certificate. Resolves to whether the node accepted it. */
    const renew = async (name: string): Promise<boolean> => {
      install(name);
      await security.reload();
      return String(security.clientTls?.().cert) === readFileSync(files.tlsCert, "utf8");
    };
    return { security, lines, renew };
  }

  const rejected = [
    { name: "server", says: /client authentication.*serverAuth and clientAuth/ },
    { name: "client", says: /server authentication.*serverAuth/ },
    { name: "foreign", says: /cannot be verified with tls_ca.*add its CA/ },
  ];

  it.each(rejected)("is rejected on renewal: $name", async ({ name, says }) => {
    const { security, lines, renew } = await startWith("both");
    expect(await renew(name)).toBe(false);
    expect(lines).toEqual([expect.stringMatching(says)]);
    expect(security.metrics().certificatesRefused).toBe(1);
  });

  it("is rejected on renewal if its key usage does not allow signing", async () => {
    const { renew } = await startWith("both");
    expect(await renew("noSigning")).toBe(false);
  });

  it.each(rejected)("causes only a warning at startup: $name", async ({ name, says }) => {
    expect((await startWith(name)).lines).toEqual([expect.stringMatching(says)]);
  });

  it("is accepted on renewal if the current certificate has the same problem", async () => {
    const { renew } = await startWith("server");
    expect(await renew("nextServer")).toBe(true);
  });

  it.each([
    { name: "server", settings: { tlsClientAuth: "none" } as const },
    { name: "foreign", settings: { tlsClientAuth: "none", tlsCa: "" } as const },
  ])(
    "is accepted if the settings do not require what it lacks: $name",
    async ({ name, settings }) => {
      const { lines, renew } = await startWith("both", settings);
      expect(await renew(name)).toBe(true);
      expect(lines).toEqual([]);
    },
  );
});
