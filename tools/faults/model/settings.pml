/*
 * The settings of one check (checks.ts). The verifier reads them from environment variables, so
 * that it is compiled only once. They never change, so they are hidden from the state.
 */

/* Bounds: how often each event may happen. At most 6 entries, and 6 starts for each member. */
hidden byte ENTRIES, RESTARTS, WIPES, COPIES, REPLACEMENTS, OVERRIDES;

/* What else may happen. Each is off by default. */
hidden byte FOUNDING;       /* begin with three empty directories, not with a running cluster */
hidden byte BLOCK_LEVEL;    /* a copy cannot tell that it is one */
hidden byte HOT;            /* running directories are copied too */
hidden byte CLONES;         /* the original keeps running next to its copy or its successor */
hidden byte LASTING_CLONES; /* both still run at the next restore, wipe or replacement */
hidden byte ANY_DOWN;       /* a block-level copy starts without reaching every other member */
hidden byte MAJORITY_LOST;  /* several members at a time are without an intact directory */
hidden byte FOUND_WITHOUT;  /* found_without names member 3 */
hidden byte DEPOSED_LEADER; /* a leader records a directory after another one was elected */
hidden byte ROLLING;        /* the members are copied one by one, and restored together */

/* The properties to check. */
hidden byte WRITES_SURVIVE, ONE_LEADER_PER_TERM, ONLY_RECORDED_COUNT, LOGS_AGREE, COPIES_ACCEPTED;

/* Mechanisms to switch off. */
hidden byte NO_INSTANCE_IDS, NO_STARTS, NO_LINEAGE, NO_RECORDS_FIRST, NO_REMOVAL_QUORUM;
hidden byte NO_ASKING_ALL, NO_TERM_ADOPTION, NO_LOG_FLOOR, NO_LASTING_MARK;
hidden byte NO_CONTENTION_WAIT, NO_CONFIGURATION_CHECK, NO_COPY_EXEMPTION;
hidden byte NO_MARKERS, NO_RECHECK;

c_decl {
  \#define READ(name) name = getenv("MODEL_" #name) ? atoi(getenv("MODEL_" #name)) : 0
}

inline readSettings() {
  c_code {
    READ(ENTRIES); READ(RESTARTS); READ(WIPES); READ(COPIES); READ(REPLACEMENTS); READ(OVERRIDES);
    READ(FOUNDING); READ(BLOCK_LEVEL); READ(HOT); READ(CLONES); READ(LASTING_CLONES);
    READ(ANY_DOWN); READ(MAJORITY_LOST); READ(FOUND_WITHOUT); READ(DEPOSED_LEADER); READ(ROLLING);
    READ(WRITES_SURVIVE); READ(ONE_LEADER_PER_TERM); READ(ONLY_RECORDED_COUNT); READ(LOGS_AGREE);
    READ(COPIES_ACCEPTED);
    READ(NO_INSTANCE_IDS); READ(NO_STARTS); READ(NO_LINEAGE); READ(NO_RECORDS_FIRST);
    READ(NO_REMOVAL_QUORUM); READ(NO_ASKING_ALL); READ(NO_TERM_ADOPTION); READ(NO_LOG_FLOOR);
    READ(NO_LASTING_MARK); READ(NO_CONTENTION_WAIT); READ(NO_CONFIGURATION_CHECK);
    READ(NO_COPY_EXEMPTION); READ(NO_MARKERS); READ(NO_RECHECK);
  }
}
