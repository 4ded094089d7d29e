import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { ADDED } from "./added.ts";
import { DISTRIBUTIONS, type Distribution, readEntries } from "./freeze/entries.ts";
import {
  findAccidentalNames,
  findStaleAdditions,
  type Names,
  readDocumented,
  readExported,
  readReleased,
} from "./new-names.ts";

const root = join(import.meta.dirname, "..", "..", "..", "..");

function namesOf(distribution: Distribution): Names {
  const added = Object.entries(ADDED).flatMap(([specifier, names]) =>
    names.map((name) => `${specifier} ${name}`),
  );
  return {
    exported: readExported(distribution),
    released: readReleased(distribution),
    added: new Set(added),
    documented: readDocumented(),
  };
}

describe.each(DISTRIBUTIONS)("the entry points of the distribution %s", (distribution) => {
  it("export only released names and deliberate additions", () => {
    const names = namesOf(distribution);
    expect(names.exported).toContain("d-engine/client KeyValue");
    expect(findAccidentalNames(names)).toEqual([]);
  });

  it("are frozen by a release without ./internal", () => {
    const frozen = readEntries(root, distribution).map(({ specifier }) => specifier);
    expect(frozen.filter((specifier) => specifier.includes("internal"))).toEqual([]);
  });
});

it("added.ts lists only new names of the published package", () => {
  expect(findStaleAdditions(namesOf("one-package"))).toEqual([]);
});

describe("findAccidentalNames", () => {
  const [none, name] = [new Set<string>(), new Set(["d-engine/client a"])];
  const exported = new Set(["@d-engine/client a"]);
  const names = { exported, released: none, added: none, documented: none };
  it.each([
    { title: "released", given: { released: exported }, advice: [] },
    { title: "listed and documented", given: { added: name, documented: name }, advice: [] },
    { title: "only documented", given: { documented: name }, advice: ["list it in"] },
    { title: "only listed", given: { added: name }, advice: ["docs/api lacks it"] },
  ])("gives the advice $advice for a name that is $title", ({ given, advice }) => {
    expect(findAccidentalNames({ ...names, ...given })).toEqual(
      advice.map((text) => expect.stringContaining(text)),
    );
  });
});
