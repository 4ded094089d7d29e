import { expect, it } from "vitest";
import { capture } from "../../test/host/captured-io.ts";
import { humanReport } from "./start-report.ts";

it("humanReport suggests commands with the node's endpoint and TLS flags", () => {
  const ready = { address: "0.0.0.0:9082", dataDir: "/data", nodeId: 1, leaderId: 1, term: 3 };
  const { io, result } = capture();
  humanReport(io, " --ca ca.pem").ready(ready);
  expect(result().out).toContain(
    "npx d-engine get greeting --endpoints 127.0.0.1:9082 --ca ca.pem\n",
  );
});
