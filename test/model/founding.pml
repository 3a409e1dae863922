// Founding: the groups are founded automatically at most once under each cluster id.
// The code: network/src/cluster/gate.ts, halley/src/adapters/cluster.ts, and `#foundIfFounder` in order/src/order.ts.
//
// The model allows more than the code does: a node may take over any node's id at any time, and the founder's survey may learn nothing.
// Left out: foundings by an operator, a founding that a node brings along from an earlier id, and N = 1, where a node founds without company,
// also on a backup from before it had any. The nodes report such foundings if they meet.
#include "safeguards.h"

mtype = {
  OnlyMaker,       // only the node that made up the id founds
  OwnNameIgnored,  // a node does not believe others that it is the maker
  MakerReplaced,   // a node that takes over an id drops the maker of its old one
  CopyForgets,     // a restored backup is no longer the maker
  CompanyFirst,    // a node that has always been alone does not found
  CheckedAgain,    // the founder checks after its survey that it still is the founder
  DurableFirst,    // nobody hears of a founding before it is durable
  DamageCounts     // a damaged record of a founding still shows that there was one
}

#define NODES 2
#define IDS 3
#define FAULTS 2
#define NOBODY 255

// What a node knows of its cluster. Id 0: none yet.
typedef Kept { byte id; byte maker = NOBODY; bool isShared }

#define ABSENT 0
#define INTACT 1
#define DAMAGED 2
typedef Disk { Kept kept; byte founding }

Kept kept[NODES]
Disk disk[NODES]
Disk backup  // of node 0
bool knows[NODES]  // of a founding
byte ids, faults
bool isFounded[IDS + 1]

#define self _pid
#define other (1 - _pid)
#define own kept[self]
#define isFounder (own.id != 0 && (own.isShared -> own.maker == self || without(OnlyMaker) : without(CompanyFirst)))
#define isUnfounded (!knows[self] && (disk[self].founding == ABSENT || without(DamageCounts)))
#define toldMaker (kept[other].maker != self || without(OwnNameIgnored) -> kept[other].maker : NOBODY)

inline copy(to, from) {
  to.id = from.id; to.maker = from.maker; to.isShared = from.isShared
}

inline announce() {
  assert(!isFounded[writing])
  isFounded[writing] = true
  knows[self] = true
}

inline restart() {
  faults++
  copy(own, disk[self].kept)
  knows[self] = (disk[self].founding == INTACT)
  isSurveying = false
  writing = 0
}

active [NODES] proctype node() {
  bool isSurveying
  byte writing  // the id under which a founding is on its way to the disk
  do
  // The cluster id. An earlier version makes one up without recording the maker.
  :: atomic { own.id == 0 && ids < IDS -> ids++; own.id = ids; if :: own.maker = self :: skip fi }
  :: d_step { kept[other].id != 0 && kept[other].id != own.id ->
       own.id = kept[other].id; own.isShared = true
       own.maker = (toldMaker == NOBODY && without(MakerReplaced) -> own.maker : toldMaker) }
  :: d_step { own.id != 0 && kept[other].id == own.id ->
       own.isShared = true
       own.maker = (own.maker == NOBODY -> toldMaker : own.maker) }
  :: d_step { self == 0 -> copy(disk[0].kept, own) }

  // The founding.
  :: d_step { isFounder && isUnfounded && writing == 0 -> isSurveying = true }
  :: d_step { isSurveying ->
       isSurveying = false
       if
       :: isUnfounded && (isFounder || without(CheckedAgain)) ->
          writing = own.id
          if :: without(DurableFirst) -> announce() :: else fi
       :: else
       fi }
  :: d_step { writing != 0 ->
       disk[self].founding = INTACT
       if :: !without(DurableFirst) -> announce() :: else fi
       writing = 0 }
  :: d_step { knows[other] && kept[other].id == own.id && writing == 0 -> knows[self] = true }
  :: d_step { knows[self] -> disk[self].founding = INTACT }

  // Faults, at node 0: a crash, a damaged record, a wiped disk, a restored backup. The node keeps its identity.
  :: d_step { self == 0 && backup.kept.id == 0 && disk[0].kept.id != 0 ->
       copy(backup.kept, disk[0].kept); backup.founding = disk[0].founding }
  :: atomic { self == 0 && faults < FAULTS ->
       if
       :: skip
       :: disk[0].founding == INTACT -> disk[0].founding = DAMAGED
       :: disk[0].founding = ABSENT
          disk[0].kept.id = 0; disk[0].kept.maker = NOBODY; disk[0].kept.isShared = false
       :: backup.kept.id != 0 ->
          copy(disk[0].kept, backup.kept); disk[0].founding = backup.founding
          if :: backup.kept.maker == 0 && !without(CopyForgets) -> disk[0].kept.maker = NOBODY :: else fi
       fi
       restart() }
  od
}
