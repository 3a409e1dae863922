// Coverage marks: the events that must occur at least once in a search of ordered worlds. The checks would say nothing about a mechanism
// that no world has used.
export const ORDERED_WAYS = [
  'snapshot',
  'joint change',
  'relay',
  'handover',
  'quiesce',
  'unquiesce',
  'receipt',
  'later reply',
  'batch',
  'tick',
  'message',
  'repeated webhook',
  'index',
  'unique',
  'rollback',
  'recovery'
] as const

export type OrderedWay = (typeof ORDERED_WAYS)[number]
