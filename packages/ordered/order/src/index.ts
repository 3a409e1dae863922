// @halley/order: ordered (linearizable) objects, replicated by Raft. Start reading at order.ts.

export type { Change as OrderChange, Disk as OrderDisk } from './disk/journal.ts'
export { MAX_GROUPS } from './disk/layout.ts'
export { membersOn, withoutMembers } from './disk/members.ts'
export {
  answerOfRead,
  READ_STEPS,
  type ReadTarget,
  requestOfRead,
  seenRead,
  versionToRetry
} from './events/reads.ts'
export {
  NO_LOCAL,
  ORDERED_RULES,
  OWN_QUORUM,
  replicaRefusal,
  SEVERAL_VERSIONS
} from './events/rules.ts'
export { checkSends, ONLY_ORDERED } from './events/sending.ts'
export type { GroupMessage } from './group-messages.ts'
export type { Allowances } from './groups/allowances.ts'
export { assign } from './groups/assignment.ts'
export type { CreationFacts } from './groups/creation.ts'
export { type Electorate, nextElectorate } from './groups/electorate.ts'
export { groupOf } from './groups/group-of.ts'
export type { IndexAnswer, IndexCatalog, IndexQuestion, WantedIndex } from './indexes/format.ts'
export { stagingToken } from './objects/imports.ts'
export type { OrderedEvent } from './objects/run.ts'
export { ORDER_COUNTS, ORDER_DEFAULTS, type OrderOptions, type OrderTuning } from './options.ts'
export type { Order, OrderEffect } from './order.ts'
export type { GroupMember, GroupView } from './origin/status-poll.ts'
export {
  type DeadLetter,
  type DeadLettersPage,
  PAGE_SENDS,
  type Recorded,
  type SavedSend,
  type SendsPage,
  sendError
} from './outbox/format.ts'
export { answerTo } from './outbox/inbox.ts'
export { baseOf, type DestinationUrls, route } from './outbox/routing.ts'
export { answered } from './outbox/saved.ts'
export { sendsOf } from './outbox/sends.ts'
export type {
  ClassResult,
  HttpRequest,
  OutboxInput,
  QueryLetter,
  ResponseEvent,
  Webhook,
  WebhookResult
} from './outbox/transport.ts'
export { urlOf } from './outbox/webhook-path.ts'
export type {
  AnswerTo,
  Listed,
  Listing,
  Page,
  Query,
  Question,
  ResultOf,
  RoomQuery,
  RoomResult,
  RowsPage
} from './questions.ts'
export { failuresSurvived, nodeOf } from './raft/members.ts'
export {
  ANNOUNCED,
  type Announcement,
  type Cursor,
  type RoomEntry,
  type RoomPage,
  type RoomPeers
} from './rooms/messages.ts'
export { decodePacket, encodePackets } from './wire/group-messages.ts'
export { PAGE_ROWS } from './wire/rows.ts'
