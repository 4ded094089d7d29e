// @d-engine/storage/testing/contract
// Frozen from a release by tools/compatibility/types/freeze; never edited.
// biome-ignore-all lint: generated
// biome-ignore-all format: generated
// biome-ignore-all assist: generated
import * as Core from "@d-engine/core";
import * as StorageTestingContract from "@d-engine/storage/testing/contract";
import type * as Hidden from "./Hidden.mjs";

/* LogStoreFixture */ (needed: Hidden.Needed<StorageTestingContract.LogStoreFixture>): "storage" | "crash" | "dispose" => needed;
/* LogStoreFixture.crash */ (it: StorageTestingContract.LogStoreFixture): (() => void) | undefined => it.crash;
/* LogStoreFixture.crash */ (made: (() => void) | undefined): Pick<StorageTestingContract.LogStoreFixture, "crash"> => ({ crash: made });
/* LogStoreFixture.dispose */ (it: StorageTestingContract.LogStoreFixture): Promise<void> => it.dispose();
/* LogStoreFixture.dispose */ (made: () => Promise<void>): Hidden.Made<StorageTestingContract.LogStoreFixture, "dispose"> => ({ dispose: made });
/* LogStoreFixture.storage */ (it: StorageTestingContract.LogStoreFixture): Core.StorageEngine => it.storage();
/* LogStoreFixture.storage */ (made: () => Core.StorageEngine): Hidden.Made<StorageTestingContract.LogStoreFixture, "storage"> => ({ storage: made });
/* describeLogStore */ (name: string, make: () => Promise<StorageTestingContract.LogStoreFixture>): void => StorageTestingContract.describeLogStore(name, make);
/* describeSnapshotStore */ (name: string, make: () => Promise<StorageTestingContract.LogStoreFixture>): void => StorageTestingContract.describeSnapshotStore(name, make);
