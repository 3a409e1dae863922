// The routes that deploy and manage classes: code that is deployed once, and run by many objects,
// its instances (docs/build/classes.md). methods.ts has the routes that call their methods.
import { DEPLOYED_CLASS_BYTES } from '@halley/model'
import type { Classes, ClassOptions } from 'halley'
import type { Call, Route } from '../call.ts'
import { BODY_LIMITS } from '../limits.ts'
import { invalid, readFlag, readOwner, readProperties } from '../parsing/read-request.ts'
import { OWNER_HEADER, type RouteDescription } from './description.ts'
import { type Asked, jsonRoute } from './json-route.ts'

const PATH = { class: 'name of the class' }
const SILENT = {
  silent: 'nodes that did not answer, so that instances may be missing',
  isPartial:
    '`true` if some are `silent` because the network is open, and this node may list only its own part'
}
const VIEW = {
  name: 'name of the class',
  ordered: 'whether its instances are ordered objects',
  owner: 'the public key of its [creator](../build/deploying.md#owners), if it has one',
  firstVersion: 'the number of its first version, if an earlier class of this name was removed',
  versions:
    'a list, oldest first. Each item has `version`, `hash` (SHA-256 of the code), `deployedAt` (milliseconds since 1970), and any `indexes`',
  percent: 'the share of the instances that get the latest version',
  stable: 'the version that the others get',
  isPaused: '`true` while the rollout is [paused](../build/deploying.md#pausing-a-rollout)',
  methods: 'for each public method: `name` and `parameters`',
  queries: 'for a class with indexes: the same for each query function',
  state: '`current`, or `upgrading` or `removing` until the sweep has finished',
  migrating:
    'present until the [migrations](../build/deploying.md#migrating-many-rows) have ended: the number of `instances` that are not finished, and of those that are `failing`',
  stalled: 'present while the sweep cannot finish: the reason'
}
const DEPLOYED = {
  ...VIEW,
  newMethods: 'names of the public methods that the previous version did not have',
  warnings: '[likely mistakes](../build/deploying.md#warnings) in this deploy, one sentence each'
}

const PERCENT = {
  percent: 'the share of the instances that get this version, 1 to 100. Default: 100'
}

/**
 * A change of a class needs an operator's token, and the proof of its creator (in the API, its
 * owner) if that is a key.
 */
const OWNERS_CHANGE = { right: 'operate', path: PATH, headers: OWNER_HEADER } as const

const DEPLOY: RouteDescription = {
  does: 'Creates a class, or gives it a new version. The body is the compiled class as `text/javascript`, or JSON with the property below. `halley deploy` compiles and sends it.',
  ...OWNERS_CHANGE,
  bodyLimit: BODY_LIMITS.code,
  query: { ...PERCENT, dryRun: '`true`: store nothing, but fail or respond as the deploy would' },
  body: {
    code: `what \`readObject\` returns for the file of the class, at most ${DEPLOYED_CLASS_BYTES} bytes`
  },
  assumedType: 'text/javascript',
  statuses: { 200: 'the version is durable; instances upgrade from now on' },
  answer: DEPLOYED,
  errors: ['CODE_INVALID', 'CODE_TOO_LARGE', 'NOT_OWNER'],
  example: '-X PUT http://127.0.0.1:7070/v1/classes/seats --data-binary @seats.compiled.js'
}

const TRY_UPGRADE: RouteDescription = {
  ...DEPLOY,
  does: 'Runs the upgrade to new code on copies of the instances, a page at a time, and stores nothing. The body is that of a deploy.',
  query: {
    ...PERCENT,
    limit: 'the maximum number of instances on the page. Default: as many as take five seconds',
    next: 'the `next` of the previous page. Default: from the start'
  },
  statuses: { 200: 'the code could be deployed' },
  answer: {
    tried: 'number of the instances on this page',
    changed: 'number of those that the upgrade changes',
    failed: 'number of those for which it fails',
    unindexed: 'number of the instances that an index would no longer hold; `failures` says why',
    duplicates:
      'present if instances would share a key of a unique index. For each such `index`: the number of `instances` with the key of an earlier one, and the `ids` of two that share a key',
    differences:
      'for each kind: `what`, `change` and the number of `instances`; and of one example its `id`, the `path` that differs, `before` and `after`',
    failures: 'for each kind: `code`, `message`, the number of `instances`, and the `id` of one',
    skipped: 'ids of the instances whose rows are too large to try',
    unfinished: 'ids of those whose migrations take too many steps to try them all',
    ...SILENT,
    next: 'present if there is another page'
  },
  example: 'http://127.0.0.1:7070/v1/classes/seats/try-upgrade --data-binary @seats.compiled.js'
}

const ROLLBACK: RouteDescription = {
  does: 'Deploys earlier code of a class again, as a new version for all instances.',
  ...OWNERS_CHANGE,
  body: {
    version:
      'the version whose code is deployed. Default: the one before the latest change of the code'
  },
  statuses: { 200: 'as for a deploy' },
  answer: DEPLOYED,
  errors: ['NOT_OWNER'],
  example:
    "http://127.0.0.1:7070/v1/classes/seats/rollback -H 'content-type: application/json' -d '{}'"
}

const PAUSE: RouteDescription = {
  does: 'Stops the rollout of a class where it is. Instances that have the new version keep it, and no other gets it.',
  ...OWNERS_CHANGE,
  statuses: { 200: 'the rollout is paused', 400: 'no rollout is in progress' },
  answer: VIEW,
  errors: ['NOT_OWNER'],
  example: '-X POST http://127.0.0.1:7070/v1/classes/seats/pause'
}

const RESUME: RouteDescription = {
  ...PAUSE,
  does: 'Continues a rollout that was paused.',
  statuses: { 200: 'the rollout is not paused' },
  example: '-X POST http://127.0.0.1:7070/v1/classes/seats/resume'
}

const HOLD: RouteDescription = {
  does: 'Holds back the calls of a class, as [`halley undo`](../build/deploying.md#what-is-lost) does. They wait a few seconds, and then fail with `BUSY`.',
  ...OWNERS_CHANGE,
  body: {
    leaseMs: 'the hold ends after this time, unless it is renewed. At most an hour; 0 ends it',
    isRenewal: '`true`: fail if the hold has run out'
  },
  statuses: { 200: 'all nodes follow it' },
  errors: ['NOT_OWNER', 'CONFLICT'],
  example: `http://127.0.0.1:7070/v1/classes/seats/hold -H 'content-type: application/json' -d '{"leaseMs": 0}'`
}

const LIST: RouteDescription = {
  does: 'Lists the classes.',
  right: 'read',
  answer: { classes: 'for each class: the response of its deploy' },
  errors: ['NO_MAJORITY']
}

const STATUS: RouteDescription = {
  does: 'Counts the instances of a class by version, across the cluster.',
  right: 'operate',
  path: PATH,
  statuses: { 200: 'there is such a class' },
  answer: {
    ...VIEW,
    versions: 'as for a deploy, each with its number of `instances`',
    instances: 'number of all instances',
    outdated: 'number of instances that have yet to be upgraded',
    failures:
      'for up to 20 instances whose upgrade failed: `id`, `code` and `message`. They keep working with their version',
    timersFailing:
      'number of timers whose last tick [has failed](../build/timers.md#when-a-tick-fails)',
    failingTimers:
      'for up to 20 of those timers: the `id` of the instance, `name`, `failures`, and when the retry is `due`',
    migrations:
      'with `migrating`, for up to 20 instances: the `id`, the `name` of the migration, and the key `after` which it continues',
    indexes:
      'if the class has indexes: as `GET /v1/indexes/{class}` lists them. A unique one also has `duplicates`: the number of `keys` that several instances share, and the first of these as `named`, each with its number of `instances` and their first `ids`',
    ...SILENT
  },
  example: 'http://127.0.0.1:7070/v1/classes/seats'
}

const INSTANCES: RouteDescription = {
  does: 'Lists the instances of a class across the cluster, a page at a time, in no particular order.',
  right: 'operate',
  path: PATH,
  query: {
    next: 'the `next` of the previous page. Default: from the start',
    outdated: '`true`: only instances that have yet to be upgraded'
  },
  statuses: { 200: 'there is such a class' },
  answer: {
    instances: 'a list. Each item has `id` and `version`',
    ...SILENT,
    next: 'present if there is another page'
  },
  example: 'http://127.0.0.1:7070/v1/classes/seats/instances'
}

const REMOVE: RouteDescription = {
  does: 'Removes a class, and deletes all its instances in the background, without asking their `onDelete`.',
  ...OWNERS_CHANGE,
  query: {
    force:
      '`true`: remove a class whose creator is gone. On an open network, the other nodes have to name this one in `--allow-export`'
  },
  statuses: { 200: 'further calls are refused' },
  errors: ['NOT_OWNER'],
  example: '-X DELETE http://127.0.0.1:7070/v1/classes/seats'
}

export function classRoutes(classes: Classes): Route[] {
  const path = '/v1/classes/:class'
  const deploy = ({ name, query, call }: Asked) =>
    classes.deploy(name, {
      ...readVersionToDeploy(call, query),
      dryRun: readFlag(query, 'dryRun') ?? false
    })
  const tryUpgrade = ({ name, query: { next, limit, ...query }, call }: Asked) =>
    classes.tryUpgrade(name, {
      ...readVersionToDeploy(call, query),
      ...(next !== undefined && { next }),
      ...(limit !== undefined && { limit: Number(limit) })
    })
  return [
    jsonRoute('PUT', path, DEPLOY, deploy),
    jsonRoute('POST', `${path}/try-upgrade`, TRY_UPGRADE, tryUpgrade),
    jsonRoute('POST', `${path}/rollback`, ROLLBACK, ({ name, call }) =>
      classes.rollback(name, readVersion(call), readOwner(call))
    ),
    jsonRoute('POST', `${path}/pause`, PAUSE, ({ name, call }) =>
      classes.pause(name, readOwner(call))
    ),
    jsonRoute('POST', `${path}/resume`, RESUME, ({ name, call }) =>
      classes.resume(name, readOwner(call))
    ),
    jsonRoute('POST', `${path}/hold`, HOLD, async ({ name, call }) => {
      const { leaseMs, isRenewal } = readProperties(
        call,
        'the body is JSON such as {"leaseMs": 60000}'
      )
      await classes.hold(name, leaseMs as number, {
        ...readOwner(call),
        isRenewal: isRenewal === true
      })
      return {}
    }),
    jsonRoute('GET', '/v1/classes', LIST, async () => ({ classes: await classes.list() })),
    jsonRoute('GET', path, STATUS, ({ name }) => classes.status(name)),
    jsonRoute('GET', `${path}/instances`, INSTANCES, ({ name, query }) =>
      classes.instances(name, { ...query, outdated: readFlag(query, 'outdated') ?? false })
    ),
    jsonRoute('DELETE', path, REMOVE, async ({ name, query, call }) => {
      await classes.remove(name, { ...readOwner(call), force: readFlag(query, 'force') ?? false })
      return {}
    })
  ]
}

function readVersionToDeploy(call: Call, { percent }: Record<string, string>): ClassOptions {
  const wanted = 'the body is the compiled class as text/javascript, or JSON such as {"code": "…"}'
  const { code } =
    call.body?.type === 'code' ? { code: call.body.text } : readProperties(call, wanted)
  if (typeof code !== 'string') throw invalid(wanted)
  if (percent === undefined) return { code, ...readOwner(call) }
  if (!/^\d{1,3}$/.test(percent)) throw invalid('"percent" has to be a whole number from 1 to 100')
  return { code, ...readOwner(call), percent: Number(percent) }
}

function readVersion(call: Call): number | undefined {
  const { version } = readProperties(call, 'the body is JSON: {}, or such as {"version": 3}')
  if (version === undefined || typeof version === 'number') return version
  throw invalid('"version" has to be a number')
}
