// Answers the administrative questions (../questions.ts) at a group's leader, such as listings,
// exports and imports. They bypass all handlers. service.ts holds each answer back until a majority
// has confirmed the leader, and has committed what the question has changed.
//
// `stage`, `resend` and `keep` import rows, sends and dead letters (sends that have failed for
// good). `revive` puts dead letters back into the outbox. `step` advances a consistent snapshot, a
// "cut". `received` lists an object's answers to messages, and `traffic` counts the messages that
// were taken.
import { type Failure, NO_TOTALS, type NodeId } from '@halley/model'
import { pageOfDeadLetters } from '../outbox/dead-letters.ts'
import { recordedIn } from '../outbox/inbox.ts'
import type { Outbox } from '../outbox/outbox.ts'
import { pageOfSends } from '../outbox/saved.ts'
import { trafficIn } from '../outbox/traffic.ts'
import {
  type FieldsOf,
  QUESTIONS,
  type Query,
  type QuestionKind,
  type Result,
  type ResultFields,
  type RoomQuery,
  type RowsPage
} from '../questions.ts'
import type { GroupParts } from '../shared-parts.ts'
import { type ConsistentSnapshots, viewAt } from './consistent-snapshots.ts'
import { stage } from './imports.ts'
import type { RowPages } from './row-pages.ts'
import type { Store } from './store.ts'
import type { Readable } from './view.ts'

export interface OperatorParts extends GroupParts {
  readonly store: Store
  readonly cuts: ConsistentSnapshots
  readonly outbox: Outbox
  readonly rowPages: RowPages
  /** Why the disks of the group take no more, if so. */
  readonly diskFailure: () => Failure | undefined
}

/**
 * All questions that no other part of the leader serves. So a new question does not compile until
 * it has a server.
 */
export type OperatorKind = Exclude<
  QuestionKind,
  'request' | 'watch' | 'index' | 'deliver' | RoomQuery['kind']
>

type Servers = {
  readonly [Kind in OperatorKind]: (
    query: FieldsOf<Kind>,
    parts: OperatorParts,
    stranger: NodeId | undefined
  ) => ResultFields<Kind> | Failure
}

const SERVERS: Servers = {
  list: (listing, { store }) => store.list(listing),
  rows: (query, { rowPages }) => rowPages.read(query),
  stage: (query, { store }, stranger) => stage(store, query, stranger) ?? STAGED,
  step: (query, { cuts }, stranger) => ({
    count: Number(cuts.advance(query, stranger !== undefined))
  }),
  sends: ({ cut, afterSerial }, parts) =>
    pageOfSends(stateAt(parts.store, cut), parts, afterSerial),
  received: ({ cut, key, senders }, { store, groups }) =>
    recordedIn(stateAt(store, cut), key, senders, groups),
  resend: ({ sends }, { outbox, diskFailure }) =>
    diskFailure() ?? outbox.restore(sends) ?? { count: 0 },
  cancel(query, { outbox }) {
    const entries = outbox.cancellable(query)
    outbox.cancel(entries, 'an operator has cancelled it; it may have arrived before')
    return { count: entries.length }
  },
  dead: ({ cut, withContent, afterSerial }, { store }) =>
    pageOfDeadLetters(stateAt(store, cut), withContent, afterSerial),
  keep({ letters }, { outbox, diskFailure }) {
    const failure = diskFailure()
    if (failure === undefined) outbox.restoreDead(letters)
    return failure ?? { count: 0 }
  },
  revive(query, { outbox, diskFailure }) {
    const count = diskFailure() ?? outbox.revive(query)
    return typeof count === 'number' ? { count } : count
  },
  discard: ({ serials }, { outbox }) => ({ count: outbox.discard(serials) }),
  traffic: (_, { store }) => trafficIn(store.view)
}

/**
 * @param stranger the asking node, if it is neither a voter nor trusted like one
 * @throws Damaged
 */
export function answerOperator<Kind extends OperatorKind>(
  query: Query<Kind>,
  parts: OperatorParts,
  stranger: NodeId | undefined
): Result | Failure {
  const answer: object = SERVERS[query.kind](query, parts, stranger)
  return ('code' in answer ? answer : { kind: QUESTIONS[query.kind].result, ...answer }) as
    | Result
    | Failure
}

const STAGED: RowsPage = { revision: 0, totals: NO_TOTALS, rows: [], isLast: true }

/**
 * The state as of a consistent snapshot, or the current one if the group does not have that
 * snapshot.
 */
function stateAt({ view }: Store, cut: string | undefined): Readable {
  return viewAt(view, cut) ?? view
}
