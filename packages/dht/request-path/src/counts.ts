// The counters of the request path, each with its help text.

export const ADMISSION_COUNTS = {
  busyClients:
    'requests of its own clients that this node refused with BUSY because it had too many in flight, or too little CPU: clients get 429. Add nodes',
  busyPeers:
    'requests that other nodes handed to this one, refused with BUSY because it had too many in flight: these nodes ask another one. Add nodes'
} as const

export const REPLY_COUNTS = {
  repliesSent: 'replies to earlier callers that objects sent from this node',
  repliesTaken: 'clients of this node that were answered by a later reply',
  repliesMissed: 'clients of this node that waited for a later reply and got none in time',
  repliesUnknown:
    'replies refused because this node never gave out their capability, or it was used long ago. Somebody may be trying out capabilities',
  repliesRepeated: 'replies refused because their capability was used before, or its time is over',
  repliesForeign:
    'replies refused because another object used the capability, or a node that is not responsible. Somebody may be trying out capabilities'
} as const

export const REPEAT_COUNTS = {
  repeatsAnswered: 'retries of requests with an id that got the answer to their first attempt',
  repeatsInDoubt:
    'retries that failed with TIMEOUT because this node could not tell whether an earlier attempt had taken effect',
  answersEvicted:
    'answers kept for retries that were dropped before their ten minutes were over, because their memory was full. Normal under a high rate of writes'
} as const

export const WATCHER_COUNTS = {
  changesShown: 'states of objects that clients which watch them were given',
  watcherGets:
    'gets that this node made for clients which watch objects: one for all clients of an object, or one for each if it has an `onGet`',
  busyWatchers:
    'clients that could not watch an object because too many did so at this node. Add nodes'
} as const
