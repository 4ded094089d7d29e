import { type ChildProcess, execFile, spawn } from "node:child_process";
import { readdirSync, readlinkSync, writeSync } from "node:fs";
import { promisify } from "node:util";
import type { Timer } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import { systemClock } from "../../../client/api/system-clock.ts";
import type { Environment } from "../../../host/config/environment.ts";

/*
 * systemd expects a datagram on a Unix socket, and by default only from the service's main process.
 * Node.js cannot create such a socket. So a helper connects one, passes its descriptor to this
 * process, and prints its inode. Node.js does not know what to do with the descriptor, but keeps it
 * open while the channel is. This process finds it by the inode and sends the datagram itself.
 */

const PERL = `
use Socket;
my ($path, $sendmsg) = @ARGV;
$path =~ s/^@/\\0/;
socket(my $s, AF_UNIX, SOCK_DGRAM, 0) or die "$!\\n";
connect($s, pack("S", AF_UNIX) . $path) or die "$!\\n";
my $text = "0\\n";
my $iov = pack("P L!", $text, length $text);
my $rights = pack("L! i i i", length(pack("L! i i i")), SOL_SOCKET, SCM_RIGHTS, fileno $s);
my $message = pack("L! L x![P] P L! P L! i x![P]", 0, 0, $iov, 1, $rights, length $rights, 0);
syscall($sendmsg + 0, 3, $message, 0) > 0 or die "$!\\n";
syswrite(STDOUT, (stat $s)[1]);
<STDIN>;`;

const PYTHON = `
import array, os, re, socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.connect(re.sub("^@", "\\0", sys.argv[1]))
channel = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM, 0, 3)
channel.sendmsg([b"0\\n"], [(socket.SOL_SOCKET, socket.SCM_RIGHTS, array.array("i", [s.fileno()]))])
os.write(1, b"%d" % os.fstat(s.fileno()).st_ino)
sys.stdin.read()`;

/** Linux's number for `sendmsg`, which Perl has no function for. */
const SENDMSG: Readonly<Record<string, number>> = {
  x64: 46,
  arm64: 211,
  riscv64: 211,
  loong64: 211,
  arm: 296,
  ppc64: 341,
  s390x: 370,
};

const READY = "READY=1";
const helperTimeoutMs = 10_000;

/** Tells systemd that the service is ready, if it has asked for that. Never rejects. */
export async function notifySystemd(environment: Environment, logger: Logger): Promise<void> {
  const path = environment.NOTIFY_SOCKET;
  if (path === undefined || path === "") return;
  const sendmsg = SENDMSG[process.arch];
  const helpers = [
    ...(sendmsg === undefined ? [] : [["perl", "-e", PERL, "--", path, String(sendmsg)]]),
    ["python3", "-I", "-c", PYTHON, path],
  ];
  const failures: string[] = [];
  for (const [program = "", ...args] of helpers) {
    const helper = spawn(program, args, {
      env: environment,
      stdio: ["pipe", "pipe", "pipe", "ipc"],
    });
    try {
      writeSync(descriptorOf(await inodeFrom(helper)), READY);
      return logger.info("notified systemd that the node is ready");
    } catch (error) {
      failures.push(`${program}: ${(error as Error).message}`);
    } finally {
      helper.kill("SIGKILL");
    }
  }
  const advice = "install perl or python3, or set NotifyAccess=all in the unit";
  try {
    const options = { env: environment, timeout: helperTimeoutMs };
    await promisify(execFile)("systemd-notify", [READY], options);
    logger.warn(
      `notified systemd with systemd-notify (${failures.join("; ")}); if the unit does not run ` +
        `as root and stays in the state "activating", ${advice}`,
    );
  } catch (error) {
    failures.push(`systemd-notify: ${(error as Error).message.trim()}`);
    logger.warn(
      `cannot notify systemd at ${path}, so a unit with Type=notify will time out ` +
        `(${failures.join("; ")}); install perl or python3, or use Type=exec`,
    );
  }
}

/** Resolves to the socket's inode once its descriptor has arrived. */
function inodeFrom(helper: ChildProcess): Promise<string> {
  let timer: Timer | undefined;
  return new Promise<string>((resolve, reject) => {
    let complaint = "";
    timer = systemClock.setTimer(helperTimeoutMs, () => reject(new Error("timed out")));
    helper.on("error", reject);
    helper.stderr?.on("data", (chunk: Buffer) => {
      complaint = String(chunk).trim().split("\n").at(-1) ?? "";
    });
    helper.once("close", (code) => reject(new Error(complaint || `exit code ${code}`)));
    const arrived = new Promise((done) => helper.once("message", done));
    helper.stdout?.once("data", (inode: Buffer) => arrived.then(() => resolve(String(inode))));
  }).finally(() => timer?.cancel());
}

function descriptorOf(inode: string): number {
  for (const name of readdirSync("/proc/self/fd")) {
    try {
      if (readlinkSync(`/proc/self/fd/${name}`) === `socket:[${inode}]`) return Number(name);
    } catch (error) {
      // The listing includes its own descriptor, which is closed by now.
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
  }
  throw new Error("the socket did not arrive");
}
