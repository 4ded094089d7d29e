// @group interop
import { it } from "vitest";
import { followReadme } from "./newcomer.ts";

// npm installs all development dependencies and builds everything, so this is one of the slow builds.
it(
  "a newcomer installs from a git URL, kills a process and sees another one take over",
  { timeout: 900_000 },
  (context) => followReadme({ shell: "bash", manager: "npm", source: "git URL" }, context),
);
