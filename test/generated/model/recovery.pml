// Recovery epochs: an operator recovers a group, which begins a new epoch, while messages of the
// old epoch are in flight and its members may return. The code: `recover` in order/src/order.ts,
// and order/src/groups/local-groups.ts.
//
//   1. An epoch begins once, and not from an empty log if the status poll found one with entries.
//   2. A member follows only the leaders of its own epoch, and only they can dismiss it.
//   3. A node that is told of a later epoch gives up its membership in the earlier one.
//
// The leaders of each epoch that has begun may invite, fill and dismiss any node at any time;
// reconfiguration.pml has their rules. A message may arrive late and repeatedly, but not after the
// node has restarted, because the connection ends with the process.
// Left out: a majority of the old epoch that has not heard of the new one keeps serving. That is a
// risk of a recovery.
#include "safeguards.h"

mtype = {
  OlderIgnored,   // messages of an earlier epoch are not acted on
  LaterResigns,   // a message of a later epoch ends the membership
  BegunOnce,      // a node acts on a `recover` message once, even if it has lost its membership since
  SurvivorHasLog  // a node that has no entries any more ignores a late `recover`
}

#define NODES 3
#define EPOCHS 3

// What a node has of the group. REMAINS: the data of a membership that it has given up.
#define NOTHING 0
#define MEMBER 1
#define REMAINS 2
typedef Place { byte is; byte epoch; bool hasEntries }
Place places[NODES]
bool hasBegun[EPOCHS]
byte drawn  // the epochs that operators have drawn, as a bit mask. They are random, so they may begin in any order.

#define own places[_pid]

inline purge() { own.is = NOTHING; own.epoch = 0; own.hasEntries = false }

// A message of a leader arrives: an invitation, entries, a dismissal, or the news that the group
// serves.
inline receive(messageEpoch) {
  if :: own.is == MEMBER && messageEpoch > own.epoch && !without(LaterResigns) -> own.is = REMAINS :: else fi
  assert(own.is != MEMBER || own.epoch >= messageEpoch)
  if
  :: messageEpoch < own.epoch && !without(OlderIgnored)
  :: else ->
     if
     :: own.is == NOTHING -> own.is = MEMBER; own.epoch = messageEpoch
     :: own.is == MEMBER -> assert(own.epoch == messageEpoch); if :: own.hasEntries = true :: purge() fi
     :: own.is == REMAINS -> purge()
     :: skip
     fi
  fi
}

// A status poll names this node as the survivor.
inline choose(newEpoch) { drawn = drawn | 1 << newEpoch; messages = messages | 1 << newEpoch }
#define mayChoose(newEpoch) (own.hasEntries && own.epoch < newEpoch && !(drawn & 1 << newEpoch))

inline recover(newEpoch) {
  if
  :: newEpoch > own.epoch && (newEpoch > recovered || without(BegunOnce)) && (own.hasEntries || without(SurvivorHasLog)) ->
     assert(!hasBegun[newEpoch] && own.hasEntries)
     hasBegun[newEpoch] = true; recovered = newEpoch; own.is = MEMBER; own.epoch = newEpoch
  :: else
  fi
}

active [NODES] proctype node() {
  byte messages      // the `recover` messages that are on their way here
  byte recovered  // the latest epoch that this process has begun
  do
  :: atomic { receive(0) }
  :: atomic { hasBegun[1] -> receive(1) }
  :: atomic { hasBegun[2] -> receive(2) }
  :: d_step { mayChoose(1) -> choose(1) }
  :: d_step { mayChoose(2) -> choose(2) }
  :: d_step { messages & 1 << 1 -> recover(1) }
  :: d_step { messages & 1 << 2 -> recover(2) }
  // A restart: with the same disk, an empty one, or a backup of the first epoch.
  :: atomic { messages = 0; recovered = 0; if :: skip :: purge() :: own.is = REMAINS; own.epoch = 0; own.hasEntries = true fi }
  od
}
