import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import { DATA_FOLDERS } from "../directory/data-directory.ts";
import {
  EXCHANGE_NAME,
  type Exchange,
  type ExchangeContext,
  finishExchange,
  PREPARED_NAME,
} from "../directory/exchange.ts";
import { findWrongKinds, pathDamage } from "../directory/file-kinds.ts";
import {
  IDENTITY_NAME,
  IDENTITY_TEMPORARY_NAME,
  type IdentityFile,
  readIdentityFile,
} from "../directory/identity-file.ts";
import { LONE_STARTS_NAME, STARTS_NAME } from "../directory/start-file.ts";
import { FileDamage, naming } from "../storage-errors.ts";

/** The state of a data directory's files other than its log, snapshots and pages. */
export interface RootSurvey {
  /** `undefined` if the identity file is damaged or missing. */
  readonly identity: NodeIdentity | undefined;
  /** `undefined` if the identity is lost. */
  readonly format: number | undefined;
  /** Damaged paths, which a repair sets aside if they exist. */
  readonly damages: readonly FileDamage[];
  /** The interrupted repair that was finished, if there was one. */
  readonly finished: Exchange | undefined;
  /**
   * Whether an interrupted repair had replacement files to install and cannot be finished. The
   * directory may then look intact but hold only part of the data.
   */
  readonly isHalfReplaced: boolean;
  /** Whether the name of the start file says that the node has never seen another member. */
  readonly hasStayedAlone: boolean | undefined;
}

/** Finishes an interrupted repair, as startup does, and otherwise changes nothing. */
export async function surveyRoot(context: ExchangeContext): Promise<RootSurvey> {
  const { directory, fileSystem } = context;
  const damages: FileDamage[] = [];
  const finished = await collecting(damages, () => finishExchange(context));
  const present = await naming("reading", directory, () => fileSystem.readdir(directory));
  const check = (names: readonly string[], kind: "file" | "directory") =>
    findWrongKinds(
      fileSystem,
      directory,
      names.filter((name) => present.includes(name)),
      kind,
    );
  const isDamaged = (name: string) => damages.some(({ path }) => path === `${directory}/${name}`);
  const wrongKinds = [
    ...(await check(fileNames, "file")),
    ...(await check([PREPARED_NAME], "directory")),
  ];
  damages.push(...wrongKinds.filter(({ path }) => path !== damages[0]?.path));
  // Check only for broken symbolic links, because the other surveys report everything else.
  await check(DATA_FOLDERS, "directory");
  const file = isDamaged(IDENTITY_NAME)
    ? undefined
    : await collecting(damages, () => identityOf(context));
  const isHalfReplaced = isDamaged(EXCHANGE_NAME) && present.includes(PREPARED_NAME);
  const hasStayedAlone =
    !present.includes(STARTS_NAME) && (present.includes(LONE_STARTS_NAME) || undefined);
  const { identity, format } = file ?? {};
  return { identity, format, damages, finished, isHalfReplaced, hasStayedAlone };
}

const fileNames = [
  EXCHANGE_NAME,
  `${EXCHANGE_NAME}.tmp`,
  IDENTITY_NAME,
  IDENTITY_TEMPORARY_NAME,
  LONE_STARTS_NAME,
  `${LONE_STARTS_NAME}.tmp`,
  STARTS_NAME,
  `${STARTS_NAME}.tmp`,
];

/** Runs `read`, and appends any damage error to `damages` instead of throwing it. */
export async function collecting<T>(
  damages: FileDamage[],
  read: () => Promise<T>,
): Promise<T | undefined> {
  try {
    return await read();
  } catch (error) {
    if (!(error instanceof FileDamage)) throw error;
    damages.push(error);
    return undefined;
  }
}

async function identityOf({ directory, fileSystem }: ExchangeContext): Promise<IdentityFile> {
  const identity = await readIdentityFile(fileSystem, directory);
  if (identity !== undefined) return identity;
  throw pathDamage(`${directory}/${IDENTITY_NAME}`, "it is missing");
}
