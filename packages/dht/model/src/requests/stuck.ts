// The ways in which an always-writable object gets stuck, and what its log and an inspection say of
// each. Its replicas notice them (replication/src/duties/stuck.ts). A replica may be a stranger's
// node, so it sends only codes, and the client's node writes the sentences.

import type { Millis } from '@halley/basics'
import { parseStub } from '../record/instance.ts'
import { titleOf } from '../record/ownership.ts'
import type { ObjectRecord } from '../record/record.ts'
import { withoutOutranked } from '../record/seniority.ts'
import { activeSiblings, areAllBlind, liveSiblings, needsMerge } from '../record/siblings.ts'
import { failedUpgradeOf } from '../record/upgrade-failure.ts'
import { SIBLINGS, TIMERS } from '../settings/limits.ts'
import { type Codec, flagged, list, oneOf, optional, text, whole } from '../wire/codecs.ts'

/**
 * `siblings`: nothing merges the versions. `merge`: their merge fails. `timer`: a due timer cannot
 * run, or cannot store its tick.
 */
export const STUCK_KINDS = ['siblings', 'merge', 'timer'] as const

export type StuckKind = (typeof STUCK_KINDS)[number]

/** One way in which an object is stuck. */
export interface Stuck {
  /**
   * `siblings`: nothing merges the versions. `merge`: their merge fails. `timer`: a due timer
   * cannot run, or cannot store its tick.
   */
  readonly kind: StuckKind
  /** When the replica that reports it first saw it, in milliseconds since 1970. */
  readonly since: Millis
  /** For a merge or a timer, the code of its error. For siblings, why nothing merges them. */
  readonly code: string
  /**
   * The message of the error. It may quote the state, so an inspection shows it only to those who
   * could see that.
   */
  readonly message?: string | undefined
}

export interface ExplainedStuck extends Stuck {
  /** What is wrong, in a sentence. */
  readonly cause: string
  /** What to do. */
  readonly remedy: string
}

export const STUCK_CODE_CHARACTERS = 64
export const STUCK_MESSAGE_CHARACTERS = 400

export const STUCK: Codec<readonly Stuck[]> = list(
  flagged({
    kind: oneOf(STUCK_KINDS),
    since: whole(),
    code: text(STUCK_CODE_CHARACTERS),
    message: optional(text(STUCK_MESSAGE_CHARACTERS))
  }),
  STUCK_KINDS.length
)

/**
 * A code of ADVICE that says why nothing will merge the record's versions. Undefined if there is
 * only one, or if a merge is due.
 */
export function whySiblingsStay(record: ObjectRecord, now: Millis): string | undefined {
  if (record.siblings.length < 2 || needsMerge(record, now)) return undefined
  if (liveSiblings(withoutOutranked(record), now).some(failedUpgradeOf)) return 'NOT_UPGRADED'
  const versions = activeSiblings(record, now)
  if (versions.length < 2 || areAllBlind(versions)) return undefined
  // The versions of an instance get the same code from their class.
  const isInstance = versions.every(({ code }) => parseStub(code?.source))
  if (isInstance)
    return versions.some(({ code }) => code?.handlers.includes('onMerge')) ? undefined : 'NO_MERGE'
  const values = versions.filter(({ code }) => code === undefined)
  if (values.length > 0) return values.length === versions.length ? 'NO_CODE' : 'VALUE_BESIDE_CODE'
  const owners = new Set(versions.flatMap(({ ownership }) => titleOf(ownership) || []))
  if (owners.size > 1) return 'OWNERS_DIFFER'
  return new Set(versions.map(({ code }) => code?.hash)).size > 1 ? 'CODE_DIFFERS' : 'NO_MERGE'
}

type Advice = readonly [cause: string, remedy: string]

const RETRIED = 'The node tries again within five minutes'

const MERGE_OR_CHOOSE =
  'Deploy code whose onMerge(siblings) combines their states. For a single object without an owner, its creator can also send an update with the context of a get, which keeps only the last sibling'

const NO_QUORUM: Advice = [
  'too few of its replicas answer, or accept the write',
  `Start the missing nodes, or fix what else "halley health" reports. ${RETRIED}`
]
const OVER_LIMIT: Advice = [
  'the handler exceeds a limit of one event',
  'Deploy code whose onMerge does less work. "halley try --event merge" shows how much it uses'
]
const TOO_LARGE: Advice = ['the merged state is too large', 'Deploy code whose onMerge keeps less']
const NO_ROOM_FOR_SIBLINGS: Advice = [
  `the object has more than ${SIBLINGS} siblings, or too large ones`,
  'Resolve the siblings, or deploy code whose onMerge makes them smaller'
]
const NODE_FAULT: Advice = [
  'the node could not run the handler',
  'Fix what "halley health" reports, and then get the object'
]

const ADVICE: ReadonlyMap<string, Advice> = new Map<string, Advice>([
  [
    'NO_CODE',
    ['they are plain values', 'Get the object, and put one value with the context of that answer']
  ],
  ['NO_MERGE', ['its code has no onMerge', MERGE_OR_CHOOSE]],
  [
    'CONFLICT',
    [
      'both sides have changed state that had no crdt type, or that an upgrade has converted',
      `${MERGE_OR_CHOOSE}. If the later change of each untyped field should win, declare those as crdt.latest instead`
    ]
  ],
  [
    'VALUE_BESIDE_CODE',
    [
      'some have code, and others are plain values',
      'Send an update without a context, which drops the plain values. If the code has no onUpdate, deploy one first'
    ]
  ],
  [
    'CODE_DIFFERS',
    [
      'they have different code',
      'Deploy code with an onMerge, which all of them then get. If one refuses it, delete the object and put it again'
    ]
  ],
  [
    'OWNERS_DIFFER',
    [
      'they have different owners',
      'Let one of the owners move to another key, and delete that version with ownedBy'
    ]
  ],
  [
    'NOT_UPGRADED',
    [
      'a write has crossed a deploy, and its upgrade has failed',
      'Deploy code whose onUpgrade accepts its state'
    ]
  ],
  ['READ_QUORUM_UNMET', NO_QUORUM],
  ['WRITE_QUORUM_UNMET', NO_QUORUM],
  ['NO_REPLICA', NO_QUORUM],
  ['TIMEOUT', NO_QUORUM],
  [
    'STORAGE_EXCEEDED',
    [
      'a storage limit is reached',
      `Delete objects, or raise --storage or --owner-storage. ${RETRIED}`
    ]
  ],
  ['STORAGE_FAILED', ['the disk refuses writes', `Make room, or check the disk. ${RETRIED}`]],
  [
    'BUDGET_EXCEEDED',
    [
      'the object or its owner is over budget',
      `Deploy code that uses less, or raise the budget that "halley inspect" shows as used up. ${RETRIED}`
    ]
  ],
  [
    'BUSY',
    [
      'the node is short of CPU for background events',
      `Let timers do less work, or add nodes. ${RETRIED}`
    ]
  ],
  [
    'CLOCK_OFF',
    ['the clock of the node differs from those of the others', `Set the clock. ${RETRIED}`]
  ],
  ['SIBLINGS_FULL', NO_ROOM_FOR_SIBLINGS],
  ['RECORD_FULL', NO_ROOM_FOR_SIBLINGS],
  [
    'TIMER_INVALID',
    [
      `the object would have more than ${TIMERS} timers, or an invalid one`,
      'Deploy code whose onMerge or onUpgrade clears the timers that it does not need'
    ]
  ],
  ['STATE_TOO_LARGE', TOO_LARGE],
  ['VALUE_TOO_LARGE', TOO_LARGE],
  ...['INSTRUCTIONS', 'STEPS', 'MEMORY', 'STACK', 'ACTIONS', 'WALL_CLOCK'].map(
    (limit) => [`${limit}_EXCEEDED`, OVER_LIMIT] as const
  ),
  ['SANDBOX_FAULT', NODE_FAULT],
  ['CLASS_UNAVAILABLE', NODE_FAULT]
])

const FAULTY_MERGE: Advice = [
  'onMerge throws, or returns no valid state',
  'Deploy code whose onMerge accepts these states'
]

export function explainStuck(stuck: Stuck): ExplainedStuck {
  const { kind, code } = stuck
  const [why, remedy] = ADVICE.get(code) ?? (kind === 'merge' ? FAULTY_MERGE : NODE_FAULT)
  const what = {
    siblings: 'its siblings last',
    merge: 'its merge keeps failing',
    timer: 'its timer cannot write'
  }
  return { ...stuck, cause: `${what[kind]}, because ${why}`, remedy }
}
