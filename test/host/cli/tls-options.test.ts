// @group processes
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { runCli } from "../../../src/cli/run-cli.ts";
import { freePort } from "../../../tools/harness/index.ts";
import { Authority, hasOpenssl } from "../../server/certificates.ts";
import { capture } from "../captured-io.ts";
import { engineIn, temporaryDirectory } from "../engine-in.ts";

describe.skipIf(!hasOpenssl)("commands over TLS (needs openssl)", () => {
  it("present a client certificate, trust the given CA, and report a missing file", async () => {
    const base = temporaryDirectory();
    const authority = new Authority(base);
    const { certFile, keyFile } = authority.issue("node-1", "DNS:node-1");
    const listen = `127.0.0.1:${await freePort()}`;
    const engine = await engineIn(join(base, "data"), {
      listen,
      tlsCert: certFile,
      tlsKey: keyFile,
      tlsCa: authority.caFile,
      tlsClientAuth: "require",
    });
    await engine.waitReady();
    const warned: string[] = [];
    const onWarning = (warning: Error): void => void warned.push(warning.message);
    process.on("warning", onWarning);
    const own = authority.issue("operator", "DNS:operator");
    const files = ["--ca", authority.caFile, "--cert", own.certFile, "--key", own.keyFile];
    const run = async (args: readonly string[], flags: readonly string[]) => {
      const io = capture();
      const code = await runCli([...args, "-e", listen, "-t", "1500", ...flags], io.io);
      return { code, ...io.result() };
    };
    const named = [...files, "--server-name", "node-1"];
    expect(await run(["put", "a", "1"], named)).toMatchObject({ code: 0, err: "" });
    for (const [args, out] of [
      [["get", "a"], "1"],
      [["status"], "leader"],
      [["member", "list"], "node 1 leads"],
      [["role", "add", "readers"], "role readers added"],
    ] as const) {
      const result = await run(args, named);
      expect(result, args.join(" ")).toMatchObject({ code: 0, err: "" });
      expect(result.out).toContain(out);
    }
    const stop = new AbortController();
    const watched = capture();
    const out = (text: string | Uint8Array): void => {
      watched.io.out(text);
      stop.abort();
    };
    const watch = ["status", "--watch", "-e", listen, ...named];
    expect(await runCli(watch, { ...watched.io, out, ended: stop.signal })).toBe(0);
    expect(watched.result().out).toContain("node 1 leads in term 1, 1 of 1 answer\n");
    const elsewhere = await run(["member", "list"], files);
    expect(elsewhere.code).not.toBe(0);
    expect(elsewhere.err).toMatch(/^d-engine: [^\n]*--server-name[^\n]*\n$/);
    const missing = await run(["get", "a"], ["--ca", join(base, "nowhere.pem")]);
    expect(missing.err).toMatch(/^d-engine: --ca \S+nowhere\.pem cannot be read \(no such file/);
    const empty = join(base, "empty.pem");
    writeFileSync(empty, "");
    for (const [flags, told] of [
      [["--ca", empty], `--ca ${empty} is empty`],
      [["--ca", own.keyFile], `--ca ${own.keyFile} is not a PEM certificate`],
      [["--key", empty], `--key ${empty} is empty`],
      [["--key", keyFile], `--key ${keyFile} does not match --cert ${own.certFile}`],
    ] as const) {
      expect((await run(["get", "a"], [...named, ...flags])).err).toContain(told);
    }
    const half = await run(["get", "a"], ["--cert", own.certFile]);
    expect(half.err).toMatch(
      /^d-engine: [^\n]*tls\.cert and tls\.key must be set together[^\n]*\n$/,
    );
    // Connecting by IP address without a server name must not trigger a Node.js warning.
    const byAddress = await run(["get", "a"], files);
    expect(byAddress.code).not.toBe(0);
    process.off("warning", onWarning);
    expect(warned).toEqual([]);
  });
});
