import { unescape as decodeLeniently } from "node:querystring";
import type { AuthRole } from "../../client/api/admin/auth-admin.ts";
import {
  keysOfTarget,
  NAMED_FOLDERS,
  type PermissionTarget,
} from "../../client/api/admin/permission-target.ts";
import { spanOf } from "../../client/api/key-selection.ts";
import { escaped } from "../printable.ts";
import { flagOf } from "./named-targets.ts";

type Permission = AuthRole["permissions"][number];

/** Describes a role's permissions. Those that make up a whole queue or recipe appear as its name. */
export function permissionLines({ permissions }: AuthRole): readonly string[] {
  const held = new Set(permissions.map(keysLine));
  return [...new Set(permissions.map((one) => namedLine(one, held) ?? keysLine(one)))];
}

function keysLine({ right, key, end }: Permission): string {
  if (end === undefined) return `${right}\t${escaped(key)}`;
  return `${right}\tfrom ${escaped(key)} ${end.length === 0 ? "on" : `up to ${escaped(end)}`}`;
}

function namedLine(permission: Permission, held: ReadonlySet<string>): string | undefined {
  const { right } = permission;
  const name = decodeLeniently(Buffer.from(permission.key).toString().split("/")[2] ?? "");
  if (name === "") return undefined;
  const kind = Object.keys(NAMED_FOLDERS).find((one) => {
    const spans = keysOfTarget({ [one]: name } as PermissionTarget).map(spanOf);
    const lines = spans.map(({ key, rangeEnd }) => keysLine({ right, key, end: rangeEnd }));
    return lines.includes(keysLine(permission)) && lines.every((line) => held.has(line));
  });
  return kind && `${right}\t${flagOf(kind)} ${escaped(Buffer.from(name))}`;
}
