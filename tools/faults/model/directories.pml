/*
 * Starts, copies and replacement of the data directories of three voters. docs/internals/model.md lists the
 * properties, the assumptions and what is left out.
 *
 * Any step may be delayed forever, which covers every partition and every member that is down.
 */
#include "settings.pml"

/* ---- Logs. All entries ever made form a tree, and a log is named by its last entry. ---- */

typedef Entry {
  byte term;
  byte index;
  byte path;        /* bit set of this entry and all before it */
  byte marker;      /* the first entry of the leader that made it, which stands for the nonce */
  byte instance[3]; /* the directories that the log has recorded up to here, or 0 */
  bool hasData      /* a client has written, here or earlier */
}
Entry entry[8];     /* entry 0 is the empty log */
byte newest;
byte acknowledged;  /* the last committed entry; no member can read this variable */

#define bit(n) (1 << (n))
#define max(x, y) ((x) > (y) -> (x) : (y))
#define contains(log, e) ((entry[log].path & entry[e].path) == entry[e].path)
#define position(log) (entry[log].term * 8 + entry[log].index)
#define recordsAll(log) (entry[log].instance[0] && entry[log].instance[1] && entry[log].instance[2])

/* ---- Directories. Member m has two machines, m and m + 3. ---- */

/*
 * A start is a bit set: a fresh bit, plus those of the starts that it descends from. The lowest
 * bit comes from the directory's first start, and serves as its instance id.
 */
typedef Directory {
  byte start;       /* 0 if the machine has no directory */
  byte seen[3];     /* the newest start of each other member (.starts.json) */
  byte term;
  byte log;
  byte commit;
  bool isMarked;    /* the directory has noticed that it is a copy */
  /* The rest is in the memory of the process. */
  bool runs;
  bool leads;
  byte awaits;      /* bit set of the members that must answer before this node takes part */
  byte floor        /* the node supports no candidate whose log is behind this position */
}
Directory dir[6];
byte startsOf[3];
byte damaged;       /* bit set of the members without an intact directory; no member can read it */
byte restarts, wipes, copies, replacements, overrides;

#define member(d) ((d) % 3)
#define twin(d) (((d) + 3) % 6)
#define third(a, b) (3 - member(a) - member(b))
#define others(d) (7 & ~bit(member(d)))
#define instanceOf(start) ((start) & -(start))
#define takesPart(d) (dir[d].runs && dir[d].awaits == 0)
#define runsTwice(m) \
  (takesPart(m) && takesPart(m + 3) && instanceOf(dir[m].start) == instanceOf(dir[m + 3].start))
#define clonesAreSettled (LASTING_CLONES || !runsTwice(0) && !runsTwice(1) && !runsTwice(2))
#define mayDamage(d) (clonesAreSettled && (MAJORITY_LOST || (damaged & others(d)) == 0))
#define hasRoom (newest < ENTRIES + !FOUNDING)

/* Scratch variables, used only within one step. */
hidden byte i, j, sameTerm, sameSlot;

/* ---- Properties. Spin names the variable when it reports a violation. ---- */

hidden byte writesSurvive, oneLeaderPerTerm, onlyRecordedCount, logsAgree, copiesAccepted;
#define check(property, isChecked, holds) property = !(isChecked) || (holds); assert(property)

/* ---- The handshake: how node a judges node b. ---- */

#define recorded(log, b) entry[log].instance[member(b)]
#define isRecorded(log, b) (recorded(log, b) == instanceOf(dir[b].start))
#define knowsBetter(b, a) \
  (isRecorded(dir[b].commit, b) && entry[dir[b].commit].index > entry[dir[a].commit].index)
/* refusePeer, by the records in `log`. */
#define isReplaced(a, b, log) \
  (!NO_INSTANCE_IDS && recorded(log, b) && !isRecorded(log, b) && !knowsBetter(b, a))

#define known(a, b) dir[a].seen[member(b)]
#define count(s) ((s & 1) + (s >> 1 & 1) + (s >> 2 & 1) + (s >> 3 & 1) + (s >> 4 & 1) + (s >> 5 & 1))
#define descends(s, earlier) (NO_LINEAGE -> count(s) > count(earlier) : (earlier & ~s) == 0)
#define isOtherStart(a, b) \
  (instanceOf(known(a, b)) == instanceOf(dir[b].start) && known(a, b) != dir[b].start)
#define areBothCopies(a, b) (!NO_COPY_EXEMPTION && dir[a].isMarked && dir[b].isMarked)
/* IncarnationTracker.judge. */
#define isOutdated(a, b) (!NO_STARTS && isOtherStart(a, b) && !descends(dir[b].start, known(a, b)))
#define mayBeContended(a, b) \
  (isOtherStart(a, b) && dir[twin(b)].runs && known(a, b) == dir[twin(b)].start)

#define admits(a, b) (!isReplaced(a, b, dir[a].commit) && !isOutdated(a, b))
/* A connection lasts until one end restarts or meets another process of the same member. */
#define isConnected(a, b) (known(a, b) == dir[b].start && known(b, a) == dir[a].start)
#define mayTalk(a, b) (takesPart(a) && takesPart(b) && admits(a, b) && admits(b, a))

/* Sets sameTerm if two leaders of one term wrote the logs, and sameSlot if Raft cannot tell. */
inline compareLogs(a, b) {
  sameTerm = false; sameSlot = false;
  for (i : 1 .. newest) {
    for (j : 1 .. newest) {
      if
      :: entry[i].term == entry[j].term && entry[i].marker != entry[j].marker &&
         contains(dir[a].log, i) && contains(dir[b].log, j) ->
         sameTerm = true;
         sameSlot = sameSlot || entry[i].index == entry[j].index
      :: else
      fi
    }
  }
}

#define commitsDiffer(a, b) \
  (!contains(dir[a].commit, dir[b].commit) && !contains(dir[b].commit, dir[a].commit))

/* The handshake fails if the logs conflict. That does not end a connection that is already open. */
inline connect(a, b) {
  compareLogs(a, b);
  if
  :: NO_MARKERS || !sameTerm && !commitsDiffer(a, b) ->
     known(a, b) = dir[b].start; known(b, a) = dir[a].start
  :: else
  fi
}

/* ---- Raft, with atomic elections and whole logs in each append. ---- */

inline addEntry(d) {
  newest++;
  entry[newest].term = dir[d].term;
  entry[newest].index = entry[dir[d].log].index + 1;
  entry[newest].path = entry[dir[d].log].path | bit(newest);
  entry[newest].marker = entry[dir[d].log].marker;
  entry[newest].hasData = entry[dir[d].log].hasData;
  for (i : 0 .. 2) { entry[newest].instance[i] = entry[dir[d].log].instance[i] }
  dir[d].log = newest
}

inline adoptTerm(d, newTerm) {
  if
  :: newTerm > dir[d].term -> dir[d].term = newTerm; dir[d].leads = false
  :: else
  fi
}

#define supports(voter, candidate) \
  (position(dir[candidate].log) >= position(dir[voter].log) && \
   position(dir[candidate].log) >= dir[voter].floor)

#define isRightful(d) (!recorded(acknowledged, d) || isRecorded(acknowledged, d))

/* A node has recovered once its log has reached the most advanced one that it heard of. */
inline noteProgress(d) {
  if
  :: dir[d].awaits == 0 && position(dir[d].log) >= dir[d].floor ->
     if
     :: dir[d].isMarked -> damaged = damaged & others(d)
     :: else
     fi;
     dir[d].floor = 0; dir[d].isMarked = false
  :: else
  fi
}

/*
 * Two of three members hold the leader's log, so it commits, and the leader may serve reads. The
 * follower does not learn of the commit, which is the worst case: it would only refuse more.
 */
inline commitWith(leader, follower) {
  check(logsAgree, LOGS_AGREE, !sameSlot);
  check(onlyRecordedCount, ONLY_RECORDED_COUNT, isRightful(leader) && isRightful(follower));
  check(writesSurvive, WRITES_SURVIVE && entry[acknowledged].hasData,
        contains(dir[leader].log, acknowledged));
  adoptTerm(follower, dir[leader].term);
  dir[follower].leads = false;
  dir[follower].log = dir[leader].log;
  dir[leader].commit = dir[leader].log;
  acknowledged = dir[leader].log;
  noteProgress(follower)
}

/* A follower stops instead of overwriting an entry that it knows to be committed. */
#define acceptsAppend(leader, follower) \
  (isConnected(leader, follower) && contains(dir[leader].log, dir[follower].commit) && \
   (NO_MARKERS || NO_RECHECK || !sameTerm))
#define mayAppend(a, b) (dir[a].leads && dir[a].term >= dir[b].term && mayTalk(a, b))

/* ---- Starting, and what happens to directories. ---- */

#define initialMembers (FOUND_WITHOUT -> 3 : 7)

inline launch(d) {
  dir[d].start = dir[d].start | bit(startsOf[member(d)]);
  startsOf[member(d)]++;
  dir[d].runs = true; dir[d].leads = false; dir[d].floor = 0;
  if
  :: dir[d].isMarked || dir[d].log == 0 -> dir[d].awaits = others(d) & initialMembers
  :: else
  fi
}

inline erase(d) {
  dir[d].start = 0; dir[d].term = 0; dir[d].log = 0; dir[d].commit = 0; dir[d].isMarked = false;
  dir[d].runs = false; dir[d].leads = false;
  dir[d].awaits = 0; dir[d].floor = 0;
  for (i : 0 .. 2) { dir[d].seen[i] = 0 }
}

inline copy(from, to) {
  erase(to);
  dir[to].start = dir[from].start; dir[to].term = dir[from].term;
  dir[to].log = dir[from].log; dir[to].commit = dir[from].commit;
  dir[to].isMarked = dir[from].isMarked || !BLOCK_LEVEL;
  for (i : 0 .. 2) { dir[to].seen[i] = dir[from].seen[i] }
  copies++
}

/* A block-level copy waits for nobody. Its `awaits` is the assumption that everybody is up. */
inline startCopy(d) {
  launch(d);
  dir[d].awaits = (BLOCK_LEVEL && !ANY_DOWN -> others(d) : dir[d].awaits);
  damaged = damaged | bit(member(d))
}

#define isStoredCopy(d) (dir[d].start && !dir[d].runs)
/* Members 2 and 3 start out alike, so the first fault need not be tried on both. */
#define isMirrored(d) (d == 1 && copies + wipes == 0 && !FOUND_WITHOUT)
#define mayCopy(d) (copies < COPIES && dir[d].runs && !dir[twin(d)].start && !isMirrored(d))

proctype machine(byte d) {
  end: do
  :: d_step { restarts < RESTARTS && dir[d].runs ->
       printf("%d restarts\n", d + 1);
       restarts++;
       dir[d].isMarked = dir[d].isMarked && !NO_LASTING_MARK;
       dir[d].awaits = (BLOCK_LEVEL -> dir[d].awaits : 0);
       launch(d) }
  :: d_step { mayCopy(d) ->
       printf("%d stops, is copied to %d, and starts\n", d + 1, twin(d) + 1);
       copy(d, twin(d)); launch(d) }
  :: d_step { HOT && mayCopy(d) ->
       printf("%d is copied to %d while it runs\n", d + 1, twin(d) + 1);
       copy(d, twin(d)) }
  :: d_step { !ROLLING && isStoredCopy(d) && mayDamage(d) ->
       printf("%d is destroyed, and its copy %d starts\n", twin(d) + 1, d + 1);
       erase(twin(d)); startCopy(d) }
  :: d_step { CLONES && isStoredCopy(d) && mayDamage(d) ->
       printf("the copy %d starts next to %d\n", d + 1, twin(d) + 1);
       startCopy(d) }
  :: d_step { ROLLING && d == 3 && isStoredCopy(3) && isStoredCopy(4) && isStoredCopy(5) ->
       printf("all members are restored\n");
       for (j : 0 .. 2) { erase(j); startCopy(j + 3) }
       /* Only what one of the copies knows to be committed must survive. */
       acknowledged = max(dir[3].commit, max(dir[4].commit, dir[5].commit)) }
  :: d_step { wipes < WIPES && (dir[d].runs || CLONES && !dir[d].start) && mayDamage(d) &&
              !isMirrored(d) ->
       printf("%d starts on an empty directory\n", d + 1);
       wipes++; erase(d); launch(d); damaged = damaged | bit(member(d)) }
  :: d_step { overrides < OVERRIDES && dir[d].runs && dir[d].isMarked ->
       printf("the operator declares %d current\n", d + 1);
       overrides++; dir[d].isMarked = false; dir[d].awaits = 0;
       for (i : 0 .. 2) { dir[d].seen[i] = 0 }
       launch(d) }
  :: d_step { hasRoom && dir[d].leads && (recordsAll(dir[d].commit) || NO_RECORDS_FIRST) ->
       addEntry(d); entry[newest].hasData = true;
       printf("%d appends a write (e%d)\n", d + 1, newest) }
  od
}

/* ---- Steps of two nodes. ---- */

#define mayGreet(a, b) (dir[a].runs && dir[b].runs && (dir[a].awaits & bit(member(b))))
#define isWelcome(a, b) (!isReplaced(b, a, dir[b].log) && (!isOutdated(b, a) || areBothCopies(a, b)))
#define isDeposed(a) (dir[a].term < max(dir[0].term, max(dir[1].term, dir[2].term)))
#define isNewer(b, a, m) (entry[dir[b].log].instance[m] > entry[dir[a].log].instance[m])
#define hasNewerConfiguration(b, a) \
  (!NO_CONFIGURATION_CHECK && dir[a].isMarked && !dir[b].isMarked && \
   (isNewer(b, a, 0) || isNewer(b, a, 1) || isNewer(b, a, 2)))
#define isEmpty(a) (dir[a].log == 0 && !dir[a].isMarked)

/* Node a takes b's answer to its greeting into account. */
inline hear(a, b) {
  dir[a].awaits = (NO_ASKING_ALL -> 0 : dir[a].awaits & ~bit(member(b)));
  if
  :: (isEmpty(a) || dir[a].isMarked) && !NO_TERM_ADOPTION -> adoptTerm(a, dir[b].term)
  :: else
  fi;
  if
  :: !NO_LOG_FLOOR && dir[a].isMarked -> dir[a].floor = max(dir[a].floor, position(dir[b].log))
  :: !NO_LOG_FLOOR && isEmpty(a) && dir[b].log != 0 -> dir[a].floor = 1
  :: else
  fi;
  noteProgress(a)
}

#define mayReplace(a, b) \
  (replacements < REPLACEMENTS && hasRoom && clonesAreSettled && dir[a].leads && \
   (NO_REMOVAL_QUORUM || mayAppend(a, b)))

/*
 * Removes a member and adds it again with a new directory on machine d, whatever the state of its
 * old one. The removal needs both other voters, and the new directory votes once it has caught up.
 */
inline replace(leader, follower, d) {
  connect(leader, follower);
  if
  :: NO_REMOVAL_QUORUM || acceptsAppend(leader, follower) ->
     printf("%d replaces member %d with a new directory on %d (e%d)\n",
            leader + 1, member(d) + 1, d + 1, newest + 1);
     replacements++;
     erase(d); launch(d);
     if
     :: !CLONES && dir[twin(d)].runs -> erase(twin(d))
     :: else
     fi;
     addEntry(leader); recorded(newest, d) = dir[d].start;
     if
     :: NO_REMOVAL_QUORUM -> dir[leader].commit = newest
     :: else -> commitWith(leader, follower); dir[follower].commit = newest
     fi;
     dir[d].awaits = 0; dir[d].term = dir[leader].term; dir[d].log = newest; dir[d].commit = newest;
     known(leader, d) = dir[d].start; known(d, leader) = dir[leader].start;
     damaged = damaged & others(d)
  :: else
  fi
}

proctype pair(byte a; byte b) {
  end: do
  /* For the other properties, a handshake by itself would only make members refuse more. */
  :: d_step { LOGS_AGREE && a < b && mayTalk(a, b) && !isConnected(a, b) ->
       printf("%d and %d shake hands\n", a + 1, b + 1);
       connect(a, b) }
  :: d_step { hasRoom && mayTalk(a, b) && supports(a, a) && supports(b, a) &&
              (!dir[a].leads || dir[b].term > dir[a].term) ->
       connect(a, b);
       if
       :: isConnected(a, b) ->
          dir[a].term = max(dir[a].term, dir[b].term) + 1;
          adoptTerm(b, dir[a].term); dir[a].leads = true;
          printf("%d elects %d for term %d (e%d)\n", b + 1, a + 1, dir[a].term, newest + 1);
          for (i : 1 .. newest) {
            check(oneLeaderPerTerm, ONE_LEADER_PER_TERM, entry[i].term != dir[a].term)
          }
          check(onlyRecordedCount, ONLY_RECORDED_COUNT, isRightful(a) && isRightful(b));
          addEntry(a); entry[newest].marker = newest
       :: else
       fi }
  :: d_step { mayAppend(a, b) && (recorded(dir[a].log, b) || !recorded(dir[a].log, a)) ->
       connect(a, b);
       if
       :: acceptsAppend(a, b) ->
          printf("%d and %d commit e%d\n", a + 1, b + 1, dir[a].log);
          commitWith(a, b)
       :: else
       fi }
  :: d_step { hasRoom && dir[a].leads && dir[b].runs && !recorded(dir[a].log, b) &&
              (DEPOSED_LEADER || !isDeposed(a)) ->
       addEntry(a);
       recorded(newest, b) = instanceOf(dir[b].start);
       recorded(newest, a) = (recorded(newest, a) -> recorded(newest, a) : instanceOf(dir[a].start));
       printf("%d records the directory of %d (e%d)\n", a + 1, b + 1, newest) }

  /* Bootstrap: b has no data, or knows a's directory. */
  :: d_step { mayGreet(a, b) && isEmpty(a) && isWelcome(a, b) &&
              (recorded(dir[b].log, a) || !entry[dir[b].log].hasData) ->
       printf("the empty %d hears from %d\n", a + 1, b + 1);
       dir[a].awaits = (recorded(dir[b].log, a) -> 0 : dir[a].awaits);
       hear(a, b) }
  /* A copy greets b. Any objection leaves it waiting for a replacement. */
  :: d_step { mayGreet(a, b) && !isEmpty(a) && isWelcome(a, b) &&
              (!dir[a].isMarked || isWelcome(b, a)) && !hasNewerConfiguration(b, a) ->
       printf("the copy %d hears from %d\n", a + 1, b + 1);
       known(b, a) = dir[a].start;
       known(a, b) = (dir[a].isMarked -> dir[b].start : known(a, b));
       hear(a, b) }
  :: d_step { NO_CONTENTION_WAIT && mayGreet(a, b) && !isEmpty(a) && isWelcome(a, b) &&
              mayBeContended(b, a) ->
       printf("the copy %d hears from %d, which stays connected to the original\n", a + 1, b + 1);
       hear(a, b) }
  :: d_step { COPIES_ACCEPTED && mayGreet(a, b) -> check(copiesAccepted, true, isWelcome(a, b)) }

  :: d_step { mayReplace(a, b) -> replace(a, b, third(a, b)) }
  :: d_step { mayReplace(a, b) && CLONES -> replace(a, b, third(a, b) + 3) }
  od
}

init {
  byte a, b;
  atomic {
    readSettings();
    d_step {
      for (a : 0 .. 2) { launch(a) }
      if
      :: !FOUNDING ->
         /* Member 1 leads, and everyone has committed a log with data and all directories. */
         dir[0].term = 1; dir[0].leads = true; addEntry(0);
         entry[1].marker = 1; entry[1].hasData = true; acknowledged = 1;
         for (a : 0 .. 2) {
           entry[1].instance[a] = 1;
           dir[a].term = 1; dir[a].log = 1; dir[a].commit = 1; dir[a].awaits = 0;
           for (b : 0 .. 2) { dir[a].seen[b] = (a != b) }
         }
      :: else
      fi;
      skip
    }
    for (a : 0 .. 5) {
      run machine(a);
      for (b : 0 .. 5) {
        if
        :: member(a) != member(b) -> run pair(a, b)
        :: else
        fi
      }
    }
  }
}
