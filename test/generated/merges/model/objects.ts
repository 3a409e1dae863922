// The model of one side's copy of an object with code: what requests and time do to its siblings.
// A function returns several results where the manual leaves a choice.
import { isDeepStrictEqual } from 'node:util'
import { mergeFields, NO_FIELDS, restoreFields } from './fields.ts'
import { areSeparate, mergePair, type Rule, Unpredicted } from './rules.ts'
import { beatOf, type Change, type Code, type Request, type Seen } from './terms.ts'
import {
  after,
  create,
  eventsOf,
  type Now,
  stateOf,
  TIMERS,
  tick,
  update,
  upgrade,
  type Version,
  withTimer
} from './versions.ts'

/** The versions that one side holds, including deleted and expired ones. */
export type Copy = readonly Version[]

export const isLive = ({ isDeleted, lastBeat }: Version, beat: number) =>
  !isDeleted && lastBeat >= beat

export function seenOf(copy: Copy, beat: number): Seen {
  const live = copy.filter((version) => isLive(version, beat))
  const versions = live.map((version) => {
    const { code, timers, lastBeat } = version
    return {
      value: { ...stateOf(version) },
      ...(!code.isClass && { edition: code.edition }),
      timers: { ...timers, ...(timers.repeat && { repeat: beatOf(timers.repeat) }) },
      lastBeat
    }
  })
  return { versions, isConflict: live.length > 1 }
}

/** With more orders of merging than this, the model gives up on a history. */
const ORDERS = 2_000

/** Merges pairs until none merges any more. Three sides may meet in any order. */
export function settle(copy: Copy, beat: number, applied: Set<Rule>, staysApart = false): Copy[] {
  const results: Copy[] = []
  const siblings = [...copy]
  for (let i = 0; i < copy.length; i++)
    for (let j = i + 1; j < copy.length; j++) {
      const pair = mergePair(siblings[i]!, siblings[j]!, beat, applied, staysApart)
      if (pair.length === 1)
        results.push(
          ...settle(
            [...siblings.toSpliced(j, 1).toSpliced(i, 1), ...pair],
            beat,
            applied,
            staysApart
          )
        )
      else [siblings[i], siblings[j]] = pair as [Version, Version]
      if (results.length > ORDERS)
        throw new Unpredicted('too many orders in which versions can merge')
    }
  if (results.length === 0) return [siblings]
  // While two versions conflict, the others need not merge.
  const remains = !staysApart && results.every((result) => result.length > 1)
  return remains ? [...results, ...settle(copy, beat, new Set(), true)] : results
}

/**
 * Runs the timers that are due. Each sibling runs its own one-shot timer. Only one sibling runs the
 * repeating timer.
 */
export function runTimers(copy: Copy, until: number, now: Now): Copy[] {
  let results = [copy]
  for (const name of TIMERS) {
    const isDue = (one: Version) =>
      isLive(one, now.beat) && !one.isOutOfSight && (one.timers[name] ?? Infinity) <= until
    results = results.flatMap((siblings) => {
      const due = siblings.filter(isDue)
      if (due.length === 0) return [siblings]
      const isOverdue = due.some(({ timers }) => beatOf(timers[name]!) < now.beat)
      const timed = siblings.filter(({ timers }) => timers.repeat !== undefined)
      if (name === 'repeat' && timed.some((one) => !isDue(one) && areSeparate(one, due[0]!)))
        throw new Unpredicted('repeating timers of separate objects')
      if (isOverdue && siblings.length > 1 && due[0]!.code.isTyped)
        throw new Unpredicted('an overdue tick in a conflict with crdt fields')
      return (name === 'once' ? [due] : due.map((one) => [one])).flatMap((running) => {
        const run = () => running.map((one) => tick(one, name, until, now))
        const ticked = run()
        const others = siblings.filter((one) => !running.includes(one))
        const idle = others.map((one) =>
          isDue(one)
            ? { ...one, timers: withTimer(one.timers, name, ticked[0]!.timers[name]) }
            : one
        )
        // A tick takes effect at least once, and the second home does not wait with an overdue one.
        return [[...idle, ...ticked], ...(isOverdue ? [[...idle, ...ticked, ...run()]] : [])]
      })
    })
  }
  return results
}

/**
 * Applies a request to a copy.
 * @param saved the last export, which a restore brings back
 * @param ofClass the deployed code, if the object is an instance of a class
 * @returns the new siblings, or the code of the error
 */
export function serve(
  copy: Copy,
  request: Request,
  now: Now,
  saved: Copy,
  ofClass?: Code
): Copy | string {
  const live = copy.filter((version) => isLive(version, now.beat))
  const cause = `${request.do} ${now.step}`
  switch (request.do) {
    case 'create':
      return live.length > 0 ? 'PRECONDITION_FAILED' : [create(request.code, copy)]
    case 'deploy': {
      if (live.length === 0) return ofClass ? copy : [create(request.code, copy)]
      const upgraded = live.map((version) => upgrade(version, request.code))
      return upgraded.every((version) => version !== undefined) ? upgraded : 'HANDLER_THREW'
    }
    case 'delete':
      if (live.length === 0) return copy
      return [
        after(
          { ...live.at(-1)!, events: eventsOf(copy), isDeleted: true },
          { kind: 'deletion', cause }
        )
      ]
    case 'restore': {
      const fields = copy.map((version) => version.fields).reduce(mergeFields, NO_FIELDS)
      const restored = saved.map((version, at) => {
        const written = {
          events: eventsOf(copy),
          fields: restoreFields(fields, version.fields, now.step)
        }
        const event = {
          kind: 'restore',
          cause: `${cause} ${at}`,
          changed: 'rest',
          touched: TIMERS
        } as const
        return after({ ...version, ...written }, event)
      })
      return saved.length > 0 ? restored : copy
    }
    case 'update':
    case 'ask':
    case 'resolve':
      if (live.length > 0) return change(copy, live, request.do, request.changes, now)
      if (!ofClass || request.do === 'resolve') return 'NOT_FOUND'
      return callNew(create(ofClass, copy), copy, request.changes, now)
    default:
      return copy
  }
}

function withLongestLifetime(last: Version, live: Copy): Version {
  const lifetimeOf = ({ rest }: Version) => rest.replication?.lifetime
  const lastBeat = Math.max(...live.map((one) => one.lastBeat))
  if (live.every((one) => isDeepStrictEqual(lifetimeOf(one), lifetimeOf(last))))
    return { ...last, lastBeat }
  const endOf = (one: Version) => {
    const lifetime = lifetimeOf(one)
    if (lifetime === null || (lifetime === undefined && one.lastBeat === Infinity)) return Infinity
    if (typeof lifetime !== 'object') throw new Unpredicted('a resolution of different durations')
    return lifetime.at
  }
  const longest = live.reduce((a, b) => (endOf(b) > endOf(a) ? b : a), last)
  if (longest === last) return { ...last, lastBeat }
  const lifetime = lifetimeOf(longest)
  return {
    ...last,
    lastBeat,
    rest: { ...last.rest, replication: lifetime === undefined ? {} : { lifetime } }
  }
}

/** An instance is stored by the first call that changes it. */
function callNew(
  instance: Version,
  copy: Copy,
  changes: readonly Change[],
  now: Now
): Copy | string {
  const result = change([instance], [instance], 'update', changes, now)
  return result[0] === instance ? copy : result
}

function change(
  copy: Copy,
  live: Copy,
  how: string,
  changes: readonly Change[],
  now: Now
): Copy | string {
  const run = (version: Version) =>
    update(version, changes, now, { kind: 'request', cause: `step ${now.step}` })
  const last = live.at(-1)!
  if (how === 'resolve' && live.every(({ code }) => code.edition === last.code.edition)) {
    const fields = live.map((version) => version.fields).reduce(mergeFields)
    const [once] = live.flatMap(({ timers }) => timers.once ?? []).sort((a, b) => a - b)
    const resolved = run({
      ...withLongestLifetime(last, live),
      fields,
      timers: withTimer(last.timers, 'once', once),
      events: eventsOf(live)
    })
    return resolved ? [resolved] : 'UNTYPED'
  }
  const inSight = live.filter(({ isOutOfSight }) => !isOutOfSight)
  if (inSight.some((version) => !run(version))) return 'UNTYPED'
  const target = inSight.findLast((version) => run(version) !== version) ?? last
  const changed = run(target)!
  if (
    live.length > 1 &&
    (how === 'ask' || (how === 'update' && last.code.isClass && changed === target))
  )
    return 'CONFLICT'
  if (live.length > 1 && changes.some((one) => one.do === 'lifetime'))
    throw new Unpredicted('a lifetime that is set during a conflict')
  const touched = changes.flatMap((one) => ('name' in one ? one.name : []))
  // Siblings share the timers that a request sets or clears.
  const shared = { kind: 'merge', cause: 'shared', touched } as const
  return copy.map((old) => {
    if (areSeparate(old, target)) return old
    const version = old === target ? changed : old
    let { timers } = version
    for (const name of touched) timers = withTimer(timers, name, changed.timers[name])
    return touched.length > 0 ? after({ ...version, timers }, shared) : version
  })
}
