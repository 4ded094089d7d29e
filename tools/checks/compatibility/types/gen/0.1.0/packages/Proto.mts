// @d-engine/proto
// Frozen from a release by tools/compatibility/types/freeze; never edited.
// biome-ignore-all lint: generated
// biome-ignore-all format: generated
// biome-ignore-all assist: generated
import * as Proto from "@d-engine/proto";

/* DescMessage */ export type { DescMessage } from "@d-engine/proto";
/* DescMethod */ export type { DescMethod } from "@d-engine/proto";
/* DescService */ export type { DescService } from "@d-engine/proto";
/* MessageInitShape */ export type { MessageInitShape } from "@d-engine/proto";
/* MessageShape */ export type { MessageShape } from "@d-engine/proto";
/* admin */ () => Proto.admin;
/* admin */ export type { admin } from "@d-engine/proto";
/* auth */ () => Proto.auth;
/* auth */ export type { auth } from "@d-engine/proto";
/* client */ () => Proto.client;
/* client */ export type { client } from "@d-engine/proto";
/* cluster */ () => Proto.cluster;
/* cluster */ export type { cluster } from "@d-engine/proto";
/* common */ () => Proto.common;
/* common */ export type { common } from "@d-engine/proto";
/* create */ () => Proto.create;
/* create */ export type { create } from "@d-engine/proto";
/* election */ () => Proto.election;
/* election */ export type { election } from "@d-engine/proto";
/* error */ () => Proto.error;
/* error */ export type { error } from "@d-engine/proto";
/* fromBinary */ () => Proto.fromBinary;
/* fromBinary */ export type { fromBinary } from "@d-engine/proto";
/* health */ () => Proto.health;
/* health */ export type { health } from "@d-engine/proto";
/* kv */ () => Proto.kv;
/* kv */ export type { kv } from "@d-engine/proto";
/* kvCommand */ () => Proto.kvCommand;
/* kvCommand */ export type { kvCommand } from "@d-engine/proto";
/* kvService */ () => Proto.kvService;
/* kvService */ export type { kvService } from "@d-engine/proto";
/* peer */ () => Proto.peer;
/* peer */ export type { peer } from "@d-engine/proto";
/* replication */ () => Proto.replication;
/* replication */ export type { replication } from "@d-engine/proto";
/* session */ () => Proto.session;
/* session */ export type { session } from "@d-engine/proto";
/* storage */ () => Proto.storage;
/* storage */ export type { storage } from "@d-engine/proto";
/* system */ () => Proto.system;
/* system */ export type { system } from "@d-engine/proto";
/* systemSnapshot */ () => Proto.systemSnapshot;
/* systemSnapshot */ export type { systemSnapshot } from "@d-engine/proto";
/* toBinary */ () => Proto.toBinary;
/* toBinary */ export type { toBinary } from "@d-engine/proto";
