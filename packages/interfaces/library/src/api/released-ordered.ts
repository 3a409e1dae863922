// Compatibility wrapper around `orderedApi` (ordered.ts): `orderedObjects`, as releases 0.2.0 and 0.3.0 exported it. It takes three functions for
// asking the leaders of Raft groups, where `orderedApi` takes one. Only programs written for those releases call it.

import {
  groupOf,
  type Listing,
  type Page,
  type Query,
  type Question,
  type ResultOf,
  type RowsPage
} from '@halley/cores'
import type { Failure } from '@halley/model'
import type { AskLeader } from '../backup/ask.ts'
import { type OrderedParts, orderedApi } from './ordered.ts'

type OutboxKind = 'step' | 'sends' | 'received' | 'resend' | 'cancel' | 'dead' | 'keep' | 'revive' | 'discard'

interface ReleasedParts extends Omit<OrderedParts, 'ask'> {
  readonly page: (group: number, listing: Listing) => Promise<Page | Failure>
  readonly rows: (query: Query<'rows' | 'stage'>) => Promise<RowsPage | Failure>
  /** Without it, sends can be neither exported nor cancelled. */
  readonly outbox?: (group: number, query: Query<OutboxKind>) => Promise<ResultOf<OutboxKind> | Failure>
}

const NO_OUTBOXES: Failure = { code: 'OUTBOX_UNSUPPORTED', message: 'this node cannot reach outboxes' }

export function orderedObjects({
  page,
  rows,
  outbox,
  ...parts
}: ReleasedParts): ReturnType<typeof orderedApi> {
  const groupCount = async (): Promise<number> =>
    parts.groups() ?? (await parts.survey('order.survey')).length

  async function ask(
    question: Extract<Question, { kind: 'list' | 'rows' | 'stage' | OutboxKind }>
  ): Promise<object> {
    if (question.kind === 'list') return page(question.group, question)
    if (question.kind === 'rows' || question.kind === 'stage') return rows(question)
    const group = 'key' in question ? groupOf(question.key, await groupCount()) : question.group
    return outbox?.(group, question) ?? NO_OUTBOXES
  }

  return orderedApi({ ...parts, ask: ask as AskLeader })
}
