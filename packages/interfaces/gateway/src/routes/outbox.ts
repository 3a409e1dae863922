// The operator's routes for messages and webhooks: cancelling and resending them, and what backups
// and imports need to keep them consistent.
import type { CancelOptions, CutOptions, ExportedSend, OrderedObjects } from 'halley'
import type { Route } from '../call.ts'
import { BODY_LIMITS } from '../limits.ts'
import { readKey, readProperties } from '../parsing/read-request.ts'
import type { RouteDescription } from './description.ts'
import { jsonRoute } from './json-route.ts'
import { ORDERED_PATH } from './objects.ts'

const JSON_POST = "-X POST -H 'content-type: application/json'"

const CANCEL: RouteDescription = {
  does: 'Cancels the waiting [messages and webhooks](../build/outbox.md#stuck-sends) of an ordered object.',
  right: 'operate',
  body: {
    id: 'only the one with this id',
    force: '`true`: also messages without an answer, which may have taken effect'
  },
  answer: { cancelled: 'how many' },
  errors: ['KEY_INVALID', 'NO_MAJORITY', 'OUTBOX_UNSUPPORTED'],
  example: `${JSON_POST} http://127.0.0.1:7070/v1/ordered/order%2F7/cancel -d '{}'`
}

const FILTER = {
  key: 'only those of this sender',
  id: 'only the one with this id',
  to: 'only those to this destination or receiver'
}

const ALL = '`true` is needed if there is no `key`, `id` or `to`'

const FAILED: RouteDescription = {
  does: 'Lists the [messages and webhooks that have failed permanently](../build/outbox.md#failed-sends), a page at a time.',
  right: 'operate',
  query: { ...FILTER, next: 'the `next` of the previous page' },
  answer: {
    sends:
      'a list. Each item has `id`, `kind`, `from`, `to`, `method`, `sentAt`, `failedAt`, `attempts`, `error`, and `isAnswered` if it is `onAnswer` that has failed. If `id` was given, also `args` and `options`',
    next: 'present if more may follow'
  },
  errors: ['KEY_INVALID', 'REQUEST_INVALID', 'NO_MAJORITY', 'OUTBOX_UNSUPPORTED'],
  example: "'http://127.0.0.1:7070/v1/sends/failed?to=payments'"
}

const RESEND: RouteDescription = {
  does: 'Puts failed sends back into their outboxes.',
  right: 'operate',
  body: {
    ...FILTER,
    all: ALL,
    force: '`true`: also messages, whose senders may already have compensated for the failure',
    newId: '`true`: webhooks get a new `Idempotency-Key`'
  },
  answer: {
    resent: 'how many',
    needForce: 'the number of messages that were not resent because `force` was not given',
    skipped:
      'the number of other sends that were not resent, for example because `onAnswer` has yet to handle their failure'
  },
  errors: ['KEY_INVALID', 'OUTBOX_FULL', 'NO_MAJORITY', 'OUTBOX_UNSUPPORTED'],
  example: `${JSON_POST} http://127.0.0.1:7070/v1/sends/failed/resend -d '{"to": "payments"}'`
}

const DISCARD: RouteDescription = {
  does: 'Removes failed sends, so that they can no longer be resent.',
  right: 'operate',
  body: { ...FILTER, all: ALL },
  answer: { discarded: 'how many' },
  errors: ['KEY_INVALID', 'NO_MAJORITY', 'OUTBOX_UNSUPPORTED'],
  example: `${JSON_POST} http://127.0.0.1:7070/v1/sends/failed/discard -d '{"key": "order/7"}'`
}

const CUTS: RouteDescription = {
  does: 'Begins or renews a [consistent snapshot](../operate/backup.md#messages-and-webhooks), or cut: the nodes keep the current state of all ordered objects, for a backup.',
  right: 'operate',
  body: {
    leaseMs: 'it ends after this time, unless it is renewed. At most an hour; 0 ends it',
    id: 'renews this one',
    above: 'instead of taking a snapshot, makes all later revisions exceed this one',
    isImport:
      '`true`: it keeps nothing, and the timers and sends of ordered objects wait while it lasts'
  },
  answer: {
    id: 'identifies the snapshot',
    isIntact: 'whether all groups have had it since it began'
  },
  errors: ['NO_MAJORITY', 'OUTBOX_UNSUPPORTED'],
  example: `${JSON_POST} http://127.0.0.1:7070/v1/cuts -d '{"leaseMs": 60000}'`
}

const TRAFFIC: RouteDescription = {
  does: 'Counts the messages that have taken effect between classes. [`halley undo`](../build/deploying.md#messages) compares these counts.',
  right: 'operate',
  answer: { counts: 'by `SENDER/RECEIVER`, the names of two classes' },
  errors: ['NO_MAJORITY']
}

const SENDS: RouteDescription = {
  does: 'Puts the `sends` of an export back into the outboxes, after its objects. A send that is already waiting is skipped.',
  right: 'operate',
  bodyLimit: BODY_LIMITS.object,
  body: {
    sends: 'as `GET /v1/export` has them, in that order',
    dryRun: '`true`: only check them, and store nothing'
  },
  statuses: { 200: 'they are durable' },
  errors: ['SEND_INVALID', 'OUTBOX_FULL', 'NO_MAJORITY', 'OUTBOX_UNSUPPORTED'],
  example: `${JSON_POST} http://127.0.0.1:7070/v1/sends -d '{"sends": []}'`
}

// The node checks the types of the properties.
export function outboxRoutes(ordered: OrderedObjects): Route[] {
  return [
    jsonRoute('POST', `${ORDERED_PATH}/cancel`, CANCEL, async ({ call }) => {
      const options = readProperties(
        call,
        'cancelling needs a body: {}, or {"id": …}'
      ) as CancelOptions
      return { cancelled: await ordered.cancel(readKey(call), options) }
    }),
    jsonRoute('GET', '/v1/sends/failed', FAILED, ({ query }) => ordered.failed.list(query)),
    jsonRoute('POST', '/v1/sends/failed/resend', RESEND, ({ call }) =>
      ordered.failed.resend(readProperties(call, 'resending needs a body, such as {"to": …}'))
    ),
    jsonRoute('POST', '/v1/sends/failed/discard', DISCARD, async ({ call }) => {
      const filter = readProperties(call, 'discarding needs a body, such as {"to": …}')
      return { discarded: await ordered.failed.discard(filter) }
    }),
    jsonRoute('GET', '/v1/sends/traffic', TRAFFIC, async () => ({
      counts: await ordered.traffic()
    })),
    jsonRoute('POST', '/v1/cuts', CUTS, ({ call }) => {
      const options = readProperties(call, 'a consistent snapshot needs a body: {"leaseMs": …}')
      return ordered.cut(options as unknown as CutOptions)
    }),
    jsonRoute('POST', '/v1/sends', SENDS, async ({ call }) => {
      const { sends, dryRun = false } = readProperties(
        call,
        'an import needs a body: {"sends": […]}'
      )
      await ordered.importSends(sends as ExportedSend[], { dryRun: dryRun !== false })
      return {}
    })
  ]
}
