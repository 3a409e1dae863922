// Finding a group: a get that begins after a put was acknowledged never hears "not found", and no
// node's ignorance makes a second group. The code: order/src/origin/router.ts, `#asked` in
// order/src/order.ts, and `#invited` in order/src/groups/local-groups.ts.
//
// The get may reach any node at any time, which covers every stale route, wrong placement and
// relay. The group moves between the nodes, and disks are lost. Raft is taken as given: the latest
// leader has all that was committed, and no other gets a read confirmed.
// Left out: whether the leader is ever found, timeouts, and the receipts of retries.
#include "safeguards.h"

mtype = {
  OnlyLeaderAnswers,  // any other node says `elsewhere`, whatever it has
  AbsenceConfirmed,   // "not found" is a read, which a majority confirms
  AskingCreatesNone,  // a node that is asked about a group that it does not have creates none
  InvitedWithoutVote  // a new member has an empty configuration, so it cannot elect itself
}

#define NODES 3
#define NOBODY 255

typedef Place { bool isMember; bool isVoter; bool leads; bool hasObject }
Place places[NODES]
byte latest = NOBODY  // the node of the latest leader
byte groups
bool isAcknowledged

#define own places[_pid]

inline create() {
  groups++
  assert(groups == 1)
  own.isMember = true; own.isVoter = true; own.leads = true; latest = _pid
}

inline read() { assert(own.hasObject || !isAcknowledged) }

active [NODES] proctype node() {
  do
  // creation.pml shows that this happens once.
  :: d_step { groups == 0 -> create() }

  // An invitation, which may be late; the log; a vote; an election; the end of a term; a dismissal
  // or a lost disk.
  :: d_step { groups > 0 && !own.isMember -> own.isMember = true; if :: without(InvitedWithoutVote) -> create() :: else fi }
  :: d_step { own.isMember && latest != NOBODY -> own.hasObject = places[latest].hasObject }
  :: d_step { own.isMember && latest != NOBODY -> own.isVoter = true }
  :: d_step { own.isVoter && own.hasObject == isAcknowledged -> own.leads = true; latest = _pid }
  :: atomic { own.isMember ->
       own.leads = false; latest = (latest == _pid -> NOBODY : latest)
       if :: skip :: own.isMember = false; own.isVoter = false; own.hasObject = false fi }

  // The put.
  :: d_step { latest == _pid -> own.hasObject = true; isAcknowledged = true }

  // The get.
  :: d_step { groups > 0 ->
       if
       :: own.leads && (latest == _pid || without(AbsenceConfirmed)) -> read()
       :: !own.leads && without(OnlyLeaderAnswers) -> read()
       :: !own.isMember && without(AskingCreatesNone) -> create()
       :: else
       fi }
  od
}
