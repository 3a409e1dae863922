// Coverage marks ("ways"): mechanisms that must be used at least once when many seeds with ordered
// objects are run (../cli/report.ts). The checks would say nothing about a mechanism that no run
// has used.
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
