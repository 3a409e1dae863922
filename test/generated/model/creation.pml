// Group creation: the groups are created automatically at most once.
// The code: order/src/groups/creation.ts.
//
// Three nodes, of which two may be candidates. Messages are never removed, so they may be lost,
// repeated and reordered.
// Left out: groups that an operator creates, and electorates that differ.
#include "safeguards.h"

mtype = {
  Majority,        // a candidate needs the pledges of most nodes
  DurablePledge,   // a pledge outlives a restart
  RoundCompared,   // a release frees only the pledge to that round
  WinnerKeeps,     // a candidate that has created the groups releases nothing
  ForgetfulAsksAll // a node that has lost its disk counts only if all nodes have pledged
}

#define NODES 3
#define ROUNDS 3
#define FAULTS 1

// Round 0 is none. Each round belongs to one candidate.
byte rounds, faults, creations
byte owner[ROUNDS + 1]
byte current[NODES]
byte pledge[NODES]
// Messages: the voters that have pledged to each round, those of them that may have forgotten, and
// the releases.
byte pledged[ROUNDS + 1], doubtful[ROUNDS + 1]
bool released[ROUNDS + 1]
bool hasCreated[NODES], isForgetful[NODES]

#define self _pid
#define bit (1 << _pid)
#define count(set) (((set) & 1) + (((set) >> 1) & 1) + (((set) >> 2) & 1))
#define sure(r) (without(ForgetfulAsksAll) -> pledged[r] : pledged[r] & ~doubtful[r])
#define wins(r) ((pledged[r] & bit) && (count(pledged[r]) == NODES || 2 * count(sure(r)) > NODES || without(Majority)))

inline claimed(r) {
  pledge[self] = r
  pledged[r] = pledged[r] | bit
  doubtful[r] = doubtful[r] | (isForgetful[self] -> bit : 0)
}

#define mayPledge(r) (r <= rounds && pledge[self] == 0 && !hasCreated[self])
#define mayRelease(r) (r <= rounds && owner[r] == self && current[self] != r && (!hasCreated[self] || without(WinnerKeeps)))
#define isFreed(r) (released[r] && pledge[self] != 0 && owner[r] == owner[pledge[self]] && (pledge[self] == r || without(RoundCompared)))

active [NODES] proctype node() {
  do
  :: d_step { self < 2 && rounds < ROUNDS && !hasCreated[self] -> rounds++; owner[rounds] = self; current[self] = rounds }
  :: d_step { current[self] != 0 -> current[self] = 0 }
  :: d_step { mayPledge(1) -> claimed(1) }
  :: d_step { mayPledge(2) -> claimed(2) }
  :: d_step { mayPledge(3) -> claimed(3) }
  :: d_step { mayRelease(1) -> released[1] = true }
  :: d_step { mayRelease(2) -> released[2] = true }
  :: d_step { mayRelease(3) -> released[3] = true }
  :: d_step { isFreed(1) || isFreed(2) || isFreed(3) -> pledge[self] = 0 }
  :: d_step { current[self] != 0 && !hasCreated[self] && wins(current[self]) ->
       hasCreated[self] = true
       creations++
       assert(creations == 1) }

  // Faults: a crash, and the loss of a voter's disk.
  :: d_step { faults < FAULTS ->
       faults++
       current[self] = 0
       pledge[self] = (without(DurablePledge) -> 0 : pledge[self]) }
  :: d_step { self == 2 && faults < FAULTS -> faults++; pledge[self] = 0; isForgetful[self] = true }
  od
}
