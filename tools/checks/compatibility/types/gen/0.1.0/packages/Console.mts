// @d-engine/console
// Frozen from a release by tools/compatibility/types/freeze; never edited.
// biome-ignore-all lint: generated
// biome-ignore-all format: generated
// biome-ignore-all assist: generated
import * as Console from "@d-engine/console";
import * as Server from "@d-engine/server";
import type * as Hidden from "./Hidden.mjs";

/* CONSOLE_LEVELS */ (): readonly Console.ConsoleLevel[] => Console.CONSOLE_LEVELS;
/* Console.answer */ (it: Console.Console, request: import("http").IncomingMessage, response: import("http").ServerResponse<import("http").IncomingMessage>, path: string): void => it.answer(request, response, path);
/* Console.close */ (it: Console.Console): void => it.close();
/* Console.has */ (it: Console.Console, path: string): boolean => it.has(path);
/* Console.open */ (options: Console.ConsoleOptions): Promise<Console.Console | undefined> => Console.Console.open(options);
/* ConsoleLevel */ (it: Console.ConsoleLevel): "off" | "status" | "readOnly" | "full" => it;
/* ConsoleLevel */ (made: "off" | "status" | "readOnly" | "full"): Console.ConsoleLevel => made;
/* ConsoleOptions */ (needed: Hidden.Needed<Console.ConsoleOptions>): "started" | "level" | "listen" | "clientsNeedTls" | "logger" => needed;
/* ConsoleOptions.clientsNeedTls */ (made: boolean): Pick<Console.ConsoleOptions, "clientsNeedTls"> => ({ clientsNeedTls: made });
/* ConsoleOptions.level */ (made: Console.ConsoleLevel): Pick<Console.ConsoleOptions, "level"> => ({ level: made });
/* ConsoleOptions.listen */ (made: string): Pick<Console.ConsoleOptions, "listen"> => ({ listen: made });
/* ConsoleOptions.logger */ (made: Server.Logger): Pick<Console.ConsoleOptions, "logger"> => ({ logger: made });
/* ConsoleOptions.started */ (made: Server.StartedKvNode): Pick<Console.ConsoleOptions, "started"> => ({ started: made });
