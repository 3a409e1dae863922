// The workload of the rolling upgrade test: every kind of data that a user could lose.
import { SHARED_CODE_CHARACTERS } from '@halley/model'
import { type Clients, ORDERED } from './clients.ts'
import type { Pace } from './pace.ts'

type Worker = (clients: Clients, name: string, pace: Pace) => Promise<void>

/** The name of a lock that a partition holds exclusively. */
export const WHOLE_NETWORK = 'whole network'

/** Pads code, so that nodes store and send it by its hash. */
const padded = (code: string): string => `${code} //`.padEnd(2 * SHARED_CODE_CHARACTERS, '.')

/** Each put supersedes the value that was read before it. */
const values: Worker = async (clients, name, pace) => {
  for (let count = 1; !pace.isOver; count++) {
    const key = `value-${name}-${count % 10}`
    const read = await clients.ask({ method: 'GET', path: key, fine: [404] })
    if (read === undefined) continue
    const put = await clients.ask({
      method: 'PUT',
      path: key,
      body: { value: count },
      context: read.context
    })
    // An unacknowledged attempt to put a later value may have succeeded too.
    if (put !== undefined)
      clients.promise(key, `value ${count}`, (seen) => seen.some((value) => Number(value) >= count))
    await pace.pause(20)
  }
}

export const COUNTER = `export default {
  counts: {},
  onGet({ payload }) {
    if (payload) this.counts[payload.name] = Math.max(this.counts[payload.name] ?? 0, payload.count)
    return this.counts
  },
  onMerge(siblings) {
    for (const { state } of siblings)
      for (const [name, count] of Object.entries(state.counts))
        this.counts[name] = Math.max(this.counts[name] ?? 0, count)
    return this
  }
}`

/** Counters, which merge concurrent increments. */
const counters: Worker = async (clients, name, pace) => {
  const keys = ['counter-1', 'counter-2', 'counter-3']
  for (const key of keys)
    await clients.ask({ method: 'PUT', path: `${key}-${name}`, body: { code: padded(COUNTER) } })
  for (let count = 1; !pace.isOver; count++) {
    const key = `${keys[count % keys.length]}-${name}`
    const payload = encodeURIComponent(JSON.stringify({ name, count }))
    const counted = await clients.ask({ method: 'GET', path: `${key}?payload=${payload}` })
    if (counted !== undefined)
      clients.promise(key, `count ${count}`, (seen) =>
        seen.some((counts) => ((counts as Record<string, number>)[name] ?? 0) >= count)
      )
    await pace.pause(50)
  }
}

const ALARM = `export default {
  rang: false,
  onPut() { comet.setTimer('ring', { after: 3000 }) },
  onTimer() { this.rang = true }
}`

/** Timers that run once, some while their nodes are replaced. */
const alarms: Worker = async (clients, name, pace) => {
  for (let count = 1; !pace.isOver; count++) {
    const key = `alarm-${name}-${count}`
    if ((await clients.ask({ method: 'PUT', path: key, body: { code: ALARM } })) !== undefined)
      clients.promise(key, 'the timer', (seen) =>
        seen.some((value) => (value as { rang: boolean }).rang)
      )
    await pace.pause(500)
  }
}

/**
 * Each step brings its own timer forward, and sets that of the next step to a time after the test.
 */
const plannerCode = (edition: number): string => `export default {
  steps: [],
  ticks: [],
  onUpgrade(previous) { Object.assign(this, previous) },
  onGet({ payload: step }) {
    if (step && !this.steps.includes(step)) {
      this.steps.push(step)
      comet.setTimer('step-' + step, { after: 3000 })
      comet.setTimer('step-' + (step + 1), { after: '8h' })
    }
    return { edition: ${edition}, steps: this.steps, ticks: this.ticks }
  },
  onTimer({ name }) { this.ticks.push(name) },
  onMerge(siblings) {
    for (const list of ['steps', 'ticks'])
      this[list] = [...new Set(siblings.flatMap(({ state }) => state[list]))].sort()
  }
}`

interface Planner {
  readonly edition: number
  readonly steps: readonly number[]
  readonly ticks: readonly string[]
}

/** An object has room for the timers of this many steps, even if none of them has run yet. */
const STEPS_PER_PLANNER = 12

/**
 * Objects whose code, state and timers keep changing, so each release continues the other's
 * versions.
 */
const planners: Worker = async (clients, name, pace) => {
  for (let step = 1; !pace.isOver; step++) {
    const key = `planner-${name}-${Math.ceil(step / STEPS_PER_PLANNER)}`
    const promise = (what: string, holds: (planner: Planner) => boolean): void =>
      clients.promise(key, what, (seen) => (seen as readonly Planner[]).some(holds))
    const body = { code: padded(plannerCode(step)) }
    // A side of a partition that lacks the object would create a rival, whose steps do not count.
    await navigator.locks.request(WHOLE_NETWORK, { mode: 'shared' }, async () => {
      // Upgraded nodes refuse this unless it comes through the object's creator, which the retries
      // reach.
      const deployed = await clients.ask({ method: 'POST', path: `${key}/code`, body })
      if (deployed !== undefined) promise(`edition ${step}`, ({ edition }) => edition >= step)
      const planned = await clients.ask({ method: 'GET', path: `${key}?payload=${step}` })
      if (planned !== undefined)
        promise(
          `step ${step} and its tick`,
          ({ steps, ticks }) => steps.includes(step) && ticks.includes(`step-${step}`)
        )
    })
    await pace.pause(500)
  }
}

/** Objects with lifetimes: some expire at once, and others outlive the test. */
const lifetimes: Worker = async (clients, name, pace) => {
  for (let count = 1; !pace.isOver; count++) {
    const [brief, lasting] = [`brief-${name}-${count}`, `lasting-${name}-${count}`]
    if (
      (await clients.ask({ method: 'PUT', path: brief, body: { value: count, ttl: '2s' } })) !==
      undefined
    )
      clients.promise(brief, 'its end', (seen) => seen.length === 0)
    if (
      (await clients.ask({ method: 'PUT', path: lasting, body: { value: count, ttl: '8h' } })) !==
      undefined
    )
      clients.promise(lasting, 'the value', (seen) => seen.includes(count))
    await pace.pause(400)
  }
}

/**
 * A retried put may have created two versions at two coordinators. The client knows only one, and
 * only that one must stay deleted.
 */
const deletions: Worker = async (clients, name, pace) => {
  for (let count = 1; !pace.isOver; count++) {
    const key = `deleted-${name}-${count}`
    const put = await clients.ask({ method: 'PUT', path: key, body: { value: count } })
    await pace.pause(200)
    if (put === undefined) continue
    const deleted = await clients.ask({
      method: 'DELETE',
      path: key,
      context: put.context,
      fine: [404, 409]
    })
    // NOT_FOUND proves nothing: an earlier attempt may have deleted the object, or it may be
    // unreachable for now. CONFLICT means that the context covers none of the versions, as after
    // such a retry.
    const gone = put.body.versions ?? []
    if (deleted?.status === 200)
      clients.promise(
        key,
        'the deletion',
        (_, versions) => !versions.some((version) => gone.includes(version))
      )
    await pace.pause(200)
  }
}

/**
 * Three clients race to create one object. While a node joins or leaves, two clients may both
 * succeed (docs/build/objects.md, Conditions); both values must then be present.
 */
const claims: Worker = async (clients, name, pace) => {
  for (let count = 1; !pace.isOver; count++) {
    const key = `claim-${name}-${count}`
    const answers = await Promise.all(
      [1, 2, 3].map(async (value) => {
        const asked = { method: 'PUT', path: `${key}?ifNoneMatch=*`, body: { value } } as const
        const answer = await clients.ask({ ...asked, fine: [412] })
        return answer?.status === 200 ? value : undefined
      })
    )
    const winners = answers.filter((value) => value !== undefined)
    for (const value of winners)
      clients.promise(key, `value ${value}`, (seen) => seen.includes(value))
    if (winners.length > 1)
      clients.remark('objects that two clients at once were told to have created')
    await pace.pause(400)
  }
}

/** Ordered values. Each put replaces the one before it. */
const orderedValues: Worker = async (clients, name, pace) => {
  for (let count = 1; !pace.isOver; count++) {
    const key = `${ORDERED}value-${name}-${count % 10}`
    if ((await clients.ask({ method: 'PUT', path: key, body: { value: count } })) !== undefined)
      clients.promise(key, `value ${count}`, ([value]) => Number(value) >= count)
    await pace.pause(100)
  }
}

const WORKERS: Readonly<Record<string, Worker>> = {
  values,
  orderedValues,
  counters,
  alarms,
  lifetimes,
  deletions,
  claims,
  planners
}

/** Runs all workers until `pace` ends. @param names unused client names */
export async function load(clients: Clients, names: readonly string[], pace: Pace): Promise<void> {
  const working = Object.values(WORKERS).flatMap((work) =>
    names.map((name) => work(clients, name, pace))
  )
  await Promise.all(working)
}
