// The routes that show the logs, calls and failures of a class's instances at all nodes, and the
// free space on the nodes' disks. They reveal the ids of instances, so they need the right
// `operate`.
import type { Activity } from 'halley'
import type { Route } from '../call.ts'
import type { RouteDescription } from './description.ts'
import { jsonRoute } from './json-route.ts'

const PATH = { class: 'name of the class' }
const SILENT = 'nodes that did not answer, refused, or run a version without this feature'

const LOGS: RouteDescription = {
  does: 'Shows what the instances of a class have logged at all nodes, a page at a time.',
  right: 'operate',
  path: PATH,
  query: {
    next: 'the `next` of an earlier response, from any node. Default: all lines that are kept',
    id: 'only this instance'
  },
  statuses: { 200: 'there is such a class' },
  answer: {
    lines:
      'a list. Each item has the `id` of the instance, the `node`, and what `GET /v1/objects/{key}/logs` shows',
    next: 'asks for the lines after these',
    hasMore: 'whether there are such lines already',
    lost: 'whether lines since the earlier answer were dropped, because there were too many',
    silent: SILENT
  },
  errors: ['CLASS_UNKNOWN'],
  example: 'http://127.0.0.1:7070/v1/classes/seats/logs'
}

const SUMMARY: RouteDescription = {
  does: 'Counts the calls and [failures](../build/testing.md#failures) of a class at all nodes, since each node started.',
  right: 'operate',
  path: PATH,
  statuses: { 200: 'there is such a class' },
  answer: {
    methods:
      'for each method that was called: `name`, `calls`, `errors`, `meanMs`, `p50Ms` and `p99Ms`',
    failures:
      'for each group: `code`, `file`, `line`, `count`, `firstAt` and `lastAt`; of its latest failure the `message`, the `id` of the instance, and the method or event as `source`; `isMixed` if its messages differ',
    silent: SILENT
  },
  errors: ['CLASS_UNKNOWN'],
  example: 'http://127.0.0.1:7070/v1/classes/seats/activity'
}

const DISKS: RouteDescription = {
  does: 'Shows the free space on the disks of all nodes.',
  right: 'operate',
  answer: {
    disks: 'for each node whose database is on a disk: `node` and `freeBytes`',
    silent: SILENT
  }
}

export function activityRoutes(activity: Activity): Route[] {
  return [
    jsonRoute('GET', '/v1/classes/:class/logs', LOGS, ({ name, query }) =>
      activity.logs(name, query)
    ),
    jsonRoute('GET', '/v1/classes/:class/activity', SUMMARY, ({ name }) => activity.summary(name)),
    jsonRoute('GET', '/v1/disks', DISKS, () => activity.disks())
  ]
}
