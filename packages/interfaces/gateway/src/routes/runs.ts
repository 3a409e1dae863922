// The routes for the runs of workflows (docs/build/runs.md). A run is an instance of a generated
// class, so each of these calls or watches one of its methods, with the rights of a call
// (methods.ts). They add what plain HTTP clients expect: paths, statuses, and waiting for the end.
import { boxedFromJson, parseDuration, type Value, WAIT_MS } from '@halley/model'
import { type Classes, HalleyError, type JournalPage, type RunFilter, type RunStatus } from 'halley'
import type { Answer, Call, Route } from '../call.ts'
import { BODY_LIMITS } from '../limits.ts'
import {
  callerOptions,
  invalid,
  jsonOf,
  readProperties,
  readQuery
} from '../parsing/read-request.ts'
import { ACTING_QUERY, JWT_HEADER, type RouteDescription } from './description.ts'
import { jsonWriterFor, TYPES_HEADER } from './json-forms.ts'
import { jsonRoute } from './json-route.ts'
import { readArguments, readCall, runRights, shown, watchMethod } from './methods.ts'
import { RETRY_HEADERS } from './objects.ts'
import { Timeline } from './timeline.ts'
import { PATCH, WATCH, WATCH_HEADERS } from './watching.ts'

const WORKFLOW = { workflow: 'name of the workflow' }
const PATH = { ...WORKFLOW, id: 'name of the run' }
const EXAMPLE = 'http://127.0.0.1:7070/v1/workflows/approve'

/** The HTTP statuses of a run's own refusals. */
const REFUSALS: Readonly<Record<string, number>> = {
  RUN_FORBIDDEN: 403,
  RUN_UNKNOWN: 404,
  RUN_ENDED: 409,
  RUN_NOT_FAILED: 409,
  REPLAY_DIFFERS: 409,
  SIGNALS_FULL: 429
}
const FORBIDDEN = {
  403: '`RUN_FORBIDDEN`: the workflow does not [allow](../build/runs.md#rights) this caller to do that'
}
const UNKNOWN = { 404: '`RUN_UNKNOWN`: the run was never started, or has expired' }

const WAIT = {
  wait: `how long to wait for the end of the run, such as \`60s\`, at most ${WAIT_MS / 60_000} minutes. Default: not at all`
}
const STATUS = {
  state: '`running`, `waiting`, `completed`, `failed` or `cancelled`',
  progress: 'the last value that the run passed to `comet.progress`',
  result: 'the result of a completed run',
  error:
    'the error of a failed or cancelled run: `code` and `message`. Clients other than visitors also get `file`, `line` and `column`',
  cleanupError:
    'like `error`, for a run whose cleanup has failed or was abandoned, or that had failed before it was cancelled',
  inheritedCleanupError:
    'the first `cleanupError` among the expired runs with this id (not shown to visitors)',
  isCancelling: 'true from a cancellation until the run has ended',
  refused:
    'up to eight steps that a cancellation has prevented (not shown to visitors), with `kind` and `name`',
  unanswered: 'like `refused`, for requests that received no response, and may have taken effect',
  waitsFor:
    'up to eight steps that the run is waiting for (not shown to visitors), with `kind`, `name` and `until`',
  caller: 'the `user` and the `object` that started the run (not shown to visitors)',
  version: 'the version of the workflow whose code the run uses',
  steps: 'number of the steps that it has begun',
  startedAt: 'milliseconds since 1970',
  updatedAt: 'the time of its last input',
  endedAt: 'the time at which it ended, if it has'
}

const HEADERS = {
  ...JWT_HEADER,
  ...TYPES_HEADER,
  'Halley-Proof':
    'refused: a signed request calls a method of the run, such as `/v1/classes/{workflow}/{id}/start`'
}

const COMMAND = {
  right: 'write',
  isForVisitors: true,
  path: PATH,
  query: ACTING_QUERY,
  headers: {
    ...HEADERS,
    ...RETRY_HEADERS,
    'Halley-After': 'as for a call',
    'If-Match': 'refused',
    'If-None-Match': 'refused'
  },
  assumedType: 'application/json',
  bodyLimit: BODY_LIMITS.call
} as const

const START: RouteDescription = {
  ...COMMAND,
  calls: 'start',
  does: 'Starts a run of a [workflow](../build/runs.md), unless this id has one. The body has the arguments, as for a method.',
  query: { ...WAIT, ...ACTING_QUERY },
  statuses: {
    201: 'the run has started',
    200: 'the run already existed, and the arguments were ignored',
    ...FORBIDDEN
  },
  answer: {
    isNew:
      'whether this request has started the run. With `wait`, the properties of its status follow'
  },
  errors: ['TOO_MANY_INSTANCES', 'DURATION_INVALID'],
  example: `${EXAMPLE}/invoice-7 -d '[120]'`
}

const READ_STATUS: RouteDescription = {
  calls: 'status',
  does: 'Reads the status of a run, which has its progress and its result.',
  right: 'read',
  isForVisitors: true,
  path: PATH,
  query: { ...WAIT, ...ACTING_QUERY },
  headers: HEADERS,
  statuses: {
    200: 'there is such a run; `state` says whether it has ended',
    ...FORBIDDEN,
    ...UNKNOWN
  },
  answer: STATUS,
  errors: ['METHOD_UNKNOWN', 'BUSY', 'DURATION_INVALID'],
  example: `'${EXAMPLE}/invoice-7?wait=1s'`
}

const WATCH_STATUS: RouteDescription = {
  ...WATCH,
  calls: 'status',
  does: 'Sends the status of a run, and then each different one, as server-sent events (`text/event-stream`). The stream stays open after the end of the run, because a browser would otherwise connect again.',
  isForVisitors: true,
  path: PATH,
  query: ACTING_QUERY,
  headers: WATCH_HEADERS,
  answer: {
    value: 'the status',
    patch: PATCH,
    error:
      'in an event `error`: `RUN_UNKNOWN` until the run has started, `RUN_FORBIDDEN`, or why it does not answer right now'
  },
  errors: ['METHOD_UNKNOWN', 'BUSY'],
  example: `-N ${EXAMPLE}/invoice-7/watch`
}

const SIGNAL: RouteDescription = {
  ...COMMAND,
  calls: 'signal',
  does: 'Sends a signal to a run. The body is the signal’s value as JSON; without a body it is `null`.',
  path: { ...PATH, signal: 'name of the signal' },
  statuses: {
    200: 'the signal is durable, and waits until the run receives it',
    ...FORBIDDEN,
    ...UNKNOWN,
    409: '`RUN_ENDED`: the run has completed, or was cancelled',
    429: '`SIGNALS_FULL`: the run has not received its earlier signals'
  },
  example: `${EXAMPLE}/invoice-7/signals/comment -d '"looks right"'`
}

const CANCEL: RouteDescription = {
  ...COMMAND,
  calls: 'cancel',
  does: 'Cancels a run: once its steps in flight have ended, only its cleanup may continue. A second request ends the run once its cleanup has had ten seconds. The body may be left out.',
  body: {
    reason: 'text for the message of the run’s error',
    force: '`true`: end the run at once, without its cleanup'
  },
  statuses: {
    200: 'the cancellation is durable',
    ...FORBIDDEN,
    ...UNKNOWN,
    409: '`RUN_ENDED`: the run has completed'
  },
  example: `-X POST ${EXAMPLE}/invoice-7/cancel`
}

const { isForVisitors: _, ...OWN_COMMAND } = COMMAND

const RESUME: RouteDescription = {
  ...OWN_COMMAND,
  does: 'Continues a failed run, or a failed cleanup, with the latest code of its workflow. The body may be left out.',
  body: { retry: '`true`: first repeat the step that made the run fail' },
  statuses: {
    200: 'the run has continued; it may have ended or failed again',
    ...UNKNOWN,
    409: '`RUN_NOT_FAILED`, or `REPLAY_DIFFERS` if the code does not repeat the steps of the run; nothing was changed'
  },
  answer: STATUS,
  example: `-X POST ${EXAMPLE}/invoice-7/resume`
}

/** What the two routes that read a run's journal have in common. */
const LOOK = {
  right: 'write',
  path: PATH,
  headers: HEADERS,
  statuses: { 200: 'there is such a run', ...UNKNOWN },
  errors: ['METHOD_UNKNOWN']
} as const

const ITEMS = { usual: 1_000, most: 100_000 }

const TIMELINE: RouteDescription = {
  ...LOOK,
  does: 'Shows a run as a timeline of its steps and signals.',
  query: {
    limit: `how many of the latest items, 1 to ${ITEMS.most}. Default: ${ITEMS.usual}. The start and the pending steps are always included`
  },
  answer: {
    status: 'the status of the run',
    items:
      'a list. Each item has `kind`, `name`, `at`, and the beginning of its value as `detail`. A step also has its number as `step`, `state`, `endedAt` and `until`; the start, a signal and a cancellation have `by`',
    omitted: 'number of the items that were left out'
  },
  example: `${EXAMPLE}/invoice-7/timeline`
}

const JOURNAL: RouteDescription = {
  ...LOOK,
  does: 'Reads the journal of a run, a page at a time, with all its values and responses.',
  query: {
    next: 'the `next` of the previous page',
    offset: 'the `offset` of the previous page, if it has one'
  },
  answer: {
    entries: 'each input of the run, and the steps that it `began` and `ended`',
    next: 'present if there is another page',
    offset: 'present if the next page begins with more of the last entry’s `body`'
  },
  example: `${EXAMPLE}/invoice-7/journal`
}

const LIST: RouteDescription = {
  does: 'Lists the runs of a workflow across the cluster, a page at a time. Within a state, the latest start comes first.',
  right: 'operate',
  path: WORKFLOW,
  query: {
    state:
      'only the runs in this state, or with `cleanup-failed` those that have a `cleanupError` or an `inheritedCleanupError`. Default: all, one state after the other',
    limit: 'the maximum number of runs on the page, 1 to 1,000. Default: 100',
    next: 'the `next` of the previous page'
  },
  statuses: { 200: 'there is such a workflow' },
  answer: {
    runs: 'a list. Each item has `id`, `state`, `version`, `startedAt`, and perhaps `endedAt`, the `code` of its error, and that of its `cleanupError`',
    next: 'present if there is another page'
  },
  example: `'${EXAMPLE}?state=failed'`
}

const COUNT: RouteDescription = {
  does: 'Lists the workflows, and counts their runs by state.',
  right: 'operate',
  query: { name: 'only this workflow' },
  answer: {
    workflows:
      'a list. Each item has `name`, in `runs` the number for each state, and `failedCleanups` if runs are listed as `cleanup-failed`'
  }
}

/** @param stopping ends all watches and waits */
export function runRoutes(classes: Classes, stopping: AbortSignal): Route[] {
  const path = '/v1/workflows/:workflow/:id'
  const route = (
    method: Route['method'],
    rest: string,
    about: RouteDescription,
    answer: (run: AskedRun) => Promise<Answer>
  ): Route => ({
    method,
    path: path + rest,
    about,
    answer: (call) =>
      answer(new AskedRun(classes, call, stopping)).catch((error) => refusalOf(shown(error, call)))
  })
  return [
    route('POST', '', START, start),
    route('GET', '', READ_STATUS, async (run) => run.answer(await run.status())),
    {
      method: 'GET',
      path: `${path}/watch`,
      about: WATCH_STATUS,
      answer: (call) => watchMethod(classes, call, stopping)
    },
    route('POST', '/signals/:signal', SIGNAL, async (run) => {
      const { params, body } = run.call
      await run.invoke('signal', [
        params[2],
        body === undefined ? null : boxedFromJson(jsonOf(body))
      ])
      return run.answer({})
    }),
    route('POST', '/cancel', CANCEL, async (run) => {
      const wanted = 'the body is empty, or JSON such as {"reason": "a duplicate", "force": true}'
      const { reason = '', force = false } = run.call.body ? readProperties(run.call, wanted) : {}
      if (typeof reason !== 'string' || typeof force !== 'boolean') throw invalid(wanted)
      await run.invoke('cancel', force ? [reason, { force }] : [reason])
      return run.answer({})
    }),
    route('POST', '/resume', RESUME, async (run) => {
      const wanted = 'the body is empty, or {"retry": true}'
      const { retry = false } = run.call.body ? readProperties(run.call, wanted) : {}
      if (typeof retry !== 'boolean') throw invalid(wanted)
      return run.answer(await run.invoke('resume', [{ retry }]))
    }),
    route('GET', '/timeline', TIMELINE, timeline),
    route('GET', '/journal', JOURNAL, async (run) => {
      const next = wholeNumber('next', run.query.next)
      const offset = wholeNumber('offset', run.query.offset)
      return run.answer(await run.invoke('journal', [{ next, offset }]))
    }),
    jsonRoute(
      'GET',
      '/v1/workflows/:workflow',
      LIST,
      ({ name, query: { state, limit = '100', next } }) =>
        classes.runs(name, {
          state: state as RunFilter | undefined,
          limit: wholeNumber('limit', limit),
          next
        })
    ),
    jsonRoute('GET', '/v1/workflows', COUNT, ({ query }) => count(classes, query.name))
  ]
}

/**
 * How long a request with `wait` waits for an unknown run. A method starts a run by a message,
 * which may arrive after the method's caller has its answer.
 */
const UNKNOWN_RUN_MS = 10_000

/** One request for one run. */
class AskedRun {
  readonly call: Call
  readonly query: Record<string, string>
  readonly #waitMs: number
  readonly #classes: Classes
  readonly #stopping: AbortSignal

  constructor(classes: Classes, call: Call, stopping: AbortSignal) {
    const { wait, ...query } = readQuery(call)
    this.call = call
    this.query = query
    this.#waitMs = wait === undefined ? 0 : parseDuration(wait)
    this.#classes = classes
    this.#stopping = stopping
    if (this.#waitMs > WAIT_MS) throw invalid(`"wait" is at most ${WAIT_MS / 60_000} minutes`)
    // A signature covers one call, and these routes make several.
    if (call.headers['halley-proof'] !== undefined)
      throw invalid(
        'a signed request goes to a method of the run: /v1/classes/{workflow}/{id}/{method}'
      )
  }

  get isWaiting(): boolean {
    return this.#waitMs > 0
  }

  async invoke<T extends object>(
    method: string,
    args: readonly (Value | undefined)[] = []
  ): Promise<T> {
    const [name = '', id = ''] = this.call.params
    const options = this.call.method === 'POST' ? readCall(this.call, this.query) : {}
    return (await this.#classes.call(name, id, method, args, options)).value as T
  }

  /**
   * The status when the run has ended, or when the wait is over. It comes from a watch, which can
   * change nothing, whatever the class.
   */
  async status(): Promise<RunStatus> {
    const { call } = this
    const [name = '', id = ''] = call.params
    const over = new AbortController()
    const signal = AbortSignal.any([over.signal, this.#stopping, call.signal()])
    const options = {
      ...callerOptions(call, this.query),
      ...runRights(call, 'status'),
      isVisitor: call.isVisitor(),
      signal
    }
    let status: RunStatus | undefined
    let error: Error | undefined
    let timer: NodeJS.Timeout | undefined
    try {
      for await (const seen of this.#classes.watch(name, id, 'status', [], options)) {
        const isUnknown = seen.error?.code === 'RUN_UNKNOWN'
        const wasDeleted = isUnknown && status !== undefined
        if (seen.error?.code === 'RUN_FORBIDDEN' || wasDeleted) throw seen.error
        // The timer starts with the first result, and again with the first status, because a run
        // that is unknown at first gets a shorter wait.
        if (status === undefined && (seen.value !== undefined || timer === undefined)) {
          clearTimeout(timer)
          const waitMs = isUnknown ? Math.min(this.#waitMs, UNKNOWN_RUN_MS) : this.#waitMs
          timer = setTimeout(() => over.abort(), waitMs)
        }
        status = seen.value as RunStatus | undefined
        error = seen.error
        if (status?.endedAt !== undefined || !this.isWaiting) break
      }
    } finally {
      clearTimeout(timer)
    }
    if (status === undefined)
      throw error ?? new HalleyError('STOPPING', 'this node is shutting down')
    return status
  }

  answer(value: object, status = 200): Answer {
    return { status, body: jsonWriterFor(this.call)(value as Value) as object }
  }
}

async function start(run: AskedRun): Promise<Answer> {
  const { isNew } = await run.invoke<{ isNew: boolean }>(
    'start',
    readArguments(run.call, run.query)
  )
  return run.answer({ isNew, ...(run.isWaiting && (await run.status())) }, isNew ? 201 : 200)
}

async function timeline(run: AskedRun): Promise<Answer> {
  const limit = wholeNumber('limit', run.query.limit ?? `${ITEMS.usual}`)
  if (limit < 1 || limit > ITEMS.most) throw invalid(`"limit" is from 1 to ${ITEMS.most}`)
  // The status is read first, so that the journal of a run that has ended is complete.
  const status = await run.status()
  const items = new Timeline(limit)
  for (let next: number | undefined = 0; next !== undefined;) {
    const page: JournalPage = await run.invoke('journal', [{ next }])
    for (const entry of page.entries) items.add(entry)
    // The rest of a long body is not shown.
    next = page.offset === undefined ? page.next : Number(page.next) + 1
  }
  const isOver = status.state === 'completed' || status.state === 'cancelled'
  return run.answer({ status, ...items.finish(isOver ? status.endedAt : undefined) })
}

async function count(classes: Classes, only: string | undefined): Promise<object> {
  const all = async () =>
    (await classes.list()).flatMap(({ name, isWorkflow, state }) =>
      isWorkflow && state !== 'removing' ? name : []
    )
  const workflows = []
  for (const name of only === undefined ? await all() : [only]) {
    const [runs, failedCleanups] = await Promise.all([
      classes.countRuns(name),
      classes.countFailedCleanups(name)
    ])
    workflows.push({ name, runs, ...(failedCleanups && { failedCleanups }) })
  }
  return { workflows }
}

function wholeNumber(name: string, text = '0'): number {
  if (/^\d{1,15}$/.test(text)) return Number(text)
  throw invalid(`"${name}" has to be a whole number`)
}

/**
 * Turns one of a run's own refusals into an answer with its HTTP status.
 * @throws any other error
 */
function refusalOf(error: unknown): Answer {
  if (!(error instanceof HalleyError) || !Object.hasOwn(REFUSALS, error.code)) throw error
  const { code, message, details } = error
  return {
    status: REFUSALS[code] as number,
    body: { error: { code, message, method: details.method } }
  }
}
