// The operator's routes that list and recover the Raft groups, which hold the ordered
// (linearizable) objects. See docs/build/ordered.md.
import type { OrderedObjects } from 'halley'
import type { Route } from '../call.ts'
import { invalid, readProperties } from '../parsing/read-request.ts'
import type { RouteDescription } from './description.ts'
import { jsonRoute } from './json-route.ts'

const GROUPS: RouteDescription = {
  does: 'Shows the groups that hold ordered objects, as their members report them now. There are none before the first ordered request.',
  right: 'monitor',
  answer: {
    groups:
      'a list. Each item has `group`, `state` (`serving`, `forming`, `electing`, or `lost` without a majority), `leader`, `members` (`node` and `state`), `outgoing` members during a change, the `revision` of the longest log, the `survivor` that has it, `era`, which rises with each recovery, and `outbox` if messages or webhooks wait: their number (`sends`), and the key of the `oldest` one’s sender, with `oldestMs`'
  }
}

const RECOVER: RouteDescription = {
  does: 'Continues each group without a majority from its longest surviving log, which may lose acknowledged writes. Creates the groups if there are none, and frees the keys of missing homes. See `halley recover`.',
  right: 'operate',
  body: { dryRun: '`true`: change nothing, and respond with what would be done' },
  statuses: { 200: 'all groups have a leader, or it was a dry run' },
  answer: {
    founded: 'whether there were no groups',
    groups:
      'those that had no majority, as in `GET /v1/groups`. One without a `survivor` begins empty',
    missingHomes: 'if the node was waiting for homes of always-writable objects: how many'
  },
  errors: ['NO_MAJORITY'],
  example: `-X POST http://127.0.0.1:7070/v1/recover -H 'content-type: application/json' -d '{"dryRun": true}'`
}

export function groupRoutes(ordered: OrderedObjects): Route[] {
  return [
    jsonRoute('GET', '/v1/groups', GROUPS, async () => ({ groups: await ordered.groups() })),
    jsonRoute('POST', '/v1/recover', RECOVER, ({ call }) => {
      const { dryRun = false } = readProperties(
        call,
        'a recovery needs a body: {}, or {"dryRun": true}'
      )
      if (typeof dryRun !== 'boolean') throw invalid('"dryRun" has to be true or false')
      return ordered.recover({ dryRun })
    })
  ]
}
