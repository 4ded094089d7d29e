import { expect, it } from "vitest";
import { crashError } from "./maintenance.ts";

it("names the process of a crashed worker in plain text", () => {
  expect(crashError("9@2670@vm@node%20%2Fsrv%2Fapp.js").message).toMatch(
    /^process 2670 on vm \(node \/srv\/app\.js\) lost the job: /,
  );
});
