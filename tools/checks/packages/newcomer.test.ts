// @group interop
import { it } from "vitest";
import { followReadme } from "./newcomer.ts";

it.for([
  { shell: "bash", manager: "npm", source: "file" },
  { shell: "zsh", manager: "pnpm", source: "file" },
] as const)(
  "a newcomer installs from a file with $shell and $manager, kills a process and sees another one take over",
  { timeout: 600_000 },
  followReadme,
);
