// Reconfiguration: how members are invited, added and dismissed within one recovery epoch. The
// code: order/src/groups/local-groups.ts and reconfiguration.ts. A node that joins a group again
// does so as a new member, with a new id.
//
//   1. A member never acts after it has forgotten something.
//   2. No dismissal purges a member that a committed configuration counts on, or that a later one
//      will.
//   3. The majority of an election shares a member with that of the last commit, and this member
//      remembers the commit.
//
// One node is followed through two memberships. Two other members, A and B, always vote and never
// forget. Raft is taken as given: a term has one leader, which starts from the committed
// configuration or the one after it, and only the latest leader commits. Earlier leaders keep
// acting on what they know. A message that was sent may arrive at any later time, repeatedly, or
// never.
// Left out: the contents of logs, snapshots, and a folder that was rolled back by hand, which the
// node cannot notice.
#include "safeguards.h"

mtype = {
  FreshId,         // each new member has a new random id
  BackupResigns,   // a restored backup gives up its membership
  TermChecked,     // a member ignores the dismissal of an earlier term
  MemberChecked,   // and that of another member
  SettledFirst,    // a leader dismisses only when its configuration is committed and final
  NeverTakenBack,  // a leader does not take back a member that it has dismissed
  CaughtUpFirst,   // a member gets a vote only after it has answered this leader
  DurableVacancy   // a node reports a member as gone only when no crash can bring it back
}

#define TERMS 2
#define LAST_MEMBER 2

// Sets of members are bit masks. The node's two member ids are 1 and 2.
#define A 4
#define B 8
#define NODE_MEMBERS 3
#define size(set) (((set) & 1) + ((set) >> 1 & 1) + ((set) >> 2 & 1) + ((set) >> 3 & 1))
#define outvotes(set, voters) (2 * size((set) & (voters)) > size(voters))

// Outside joint consensus, `outgoing` equals `voters`.
typedef Members { byte voters = A | B; byte outgoing = A | B }
#define all(members) (members.voters | members.outgoing)
#define isMajority(set, members) (outvotes(set, members.voters) && outvotes(set, members.outgoing))

typedef Leader {
  Members members
  bool isCommitted  // its members, and an entry of its term
  byte followers, caughtUp, lost
  byte dismissed    // also the `dismiss` messages that it has sent
}
Leader leaders[TERMS + 1]
byte latest = 1
Members committed

// The node.
byte member, term
bool isPurging  // the member is gone from memory, but not yet from the disk
#define acting (isPurging -> 0 : member)
byte joined, vacant  // the members that it has reported as joined, and as gone

// For the assertions.
byte remembering = A | B  // the members that hold the last commit
byte forgetful, purged

#define ownTerm (_pid + 1)
#define own leaders[ownTerm]
#define isElected (ownTerm <= latest)
#define isSettled (own.isCommitted && own.members.voters == own.members.outgoing)

inline assign(to, from) { to.voters = from.voters; to.outgoing = from.outgoing }

inline answer() {
  assert(!(member & forgetful))
  term = ownTerm
}

// Chooses a majority of the members that answer a leader or candidate of this term.
inline gather() {
  if
  :: quorum = A | B
  :: acting && term <= ownTerm && isMajority(A | member, own.members) -> quorum = A | member; answer()
  :: acting && term <= ownTerm && isMajority(B | member, own.members) -> quorum = B | member; answer()
  fi
}

inline forget() { forgetful = forgetful | member; remembering = remembering & ~member; isPurging = false }

// The steps that concern one member `s`.
#define reconfigure(s) \
  :: d_step { isElected && (joined & s) && (!(own.dismissed & s) || without(NeverTakenBack)) && !(own.lost & s) -> \
       own.followers = own.followers | s } \
  :: d_step { (own.followers & s) && !(own.lost & s) && acting == s && term <= ownTerm -> \
       answer(); own.caughtUp = own.caughtUp | s } \
  :: d_step { (own.followers & vacant & s) -> own.lost = own.lost | s } \
  :: d_step { (own.lost & joined & s) -> own.dismissed = own.dismissed | s } \
  :: d_step { isElected && (joined & s) && !(all(own.members) & s) && (isSettled || without(SettledFirst)) -> \
       own.followers = own.followers & ~s; own.caughtUp = own.caughtUp & ~s; own.lost = own.lost & ~s; \
       own.dismissed = own.dismissed | s } \
  :: d_step { isSettled && (own.followers & ~own.lost & s) && ((own.caughtUp & s) || without(CaughtUpFirst)) && \
       !(own.members.voters & s) -> own.members.voters = A | B | s; own.isCommitted = false }

active [TERMS] proctype leader() {
  byte quorum
  do
  // Raft: election, commitment, and the second step of joint consensus.
  :: atomic { ownTerm == latest + 1 ->
       if :: assign(own.members, committed) :: assign(own.members, leaders[latest].members) fi
       gather()
       assert(quorum & remembering)
       latest = ownTerm; own.followers = all(own.members) & NODE_MEMBERS; quorum = 0 }
  :: atomic { ownTerm == latest && !own.isCommitted ->
       gather()
       assign(committed, own.members)
       assert(!(all(committed) & purged))
       own.isCommitted = true; remembering = quorum; quorum = 0 }
  :: d_step { own.isCommitted && !isSettled -> own.members.outgoing = own.members.voters; own.isCommitted = false }

  // For each member: it joins; it catches up; it is reported as gone; a lost member is dismissed
  // when it reports again; a member without a vote is dismissed; it gets a vote.
  reconfigure(1)
  reconfigure(2)
  :: d_step { isSettled && (own.members.voters & NODE_MEMBERS) -> own.members.voters = A | B; own.isCommitted = false }

  // The node receives this leader's invitation.
  :: d_step { isElected && acting && term < ownTerm -> term = ownTerm }
  :: d_step { isElected && !member && !(joined & LAST_MEMBER) ->
       member = (joined && !without(FreshId) -> 2 : 1); term = ownTerm; joined = joined | member }

  // The node receives this leader's dismissal.
  :: d_step { acting && (own.dismissed & (without(MemberChecked) -> NODE_MEMBERS : member)) && (ownTerm >= term || without(TermChecked)) ->
       assert(!(all(committed) & member))
       isPurging = true }
  od
}

active proctype node() {
  do
  :: d_step { vacant = vacant | joined & ~(without(DurableVacancy) -> acting : member) }
  :: d_step { isPurging -> purged = purged | member; forget(); member = 0; term = 0 }
  // A crash undoes a purge that is not durable.
  :: d_step { isPurging -> isPurging = false }
  // The disk is lost or damaged.
  :: d_step { member -> forget(); member = 0; term = 0 }
  // A backup is restored that was made when the member was new.
  :: d_step { member -> forget(); member = (without(BackupResigns) -> member : 0); term = 0 }
  od
}
