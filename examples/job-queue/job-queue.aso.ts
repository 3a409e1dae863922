// A job queue, as an ordered object whose jobs are rows. A worker takes a job with a get, which may
// wait for one, and reports it with a put when it is done. If that does not happen within a minute,
// another worker gets the job.
import type { ActiveObject, Comet } from 'halley-dht/object'

declare const comet: Comet

interface Job {
  /** Chosen by the client. Adding a job that is still open has no effect. */
  id: string
  work: string
  /** The current lease: the last worker, the number of attempts, and the expiry time. */
  worker: string
  tries: number
  until: number
}

/** A worker that waits for a job. */
interface Waiting {
  worker: string
  capability: string
}

interface Queue {
  /** How many jobs were added, and how many of them are done. */
  added: number
  done: number
  waiting: Waiting[]
  take(worker: string): Job | undefined
  serve(): void
}

/** `{ worker: 'w1' }`: a job for this worker. Otherwise the get only looks. */
type Payload = { worker?: unknown } | null

/** `{ add: { id, work } }`, the same with a list of jobs, or `{ done: id }` */
type Incoming = { add?: unknown; done?: unknown } | null

const LEASE_MS = 60_000
const TRIES = 5
const JOBS = 1_000_000
const JOBS_AT_ONCE = 250
const JOBS_SHOWN = 20
const WORKERS = 20

/** By `ready/NUMBER`, then by `leased/UNTIL/ID`, and from the last try on by `dead/UNTIL/ID`. */
const jobs = comet.rows.within<Job>('job/')
/** The key of each job, by its id. */
const keys = comet.rows.within<string>('key/')
/** The id of the job that each worker has. */
const held = comet.rows.within<string>('worker/')

export default {
  added: 0,
  done: 0,
  waiting: [],

  onGet({ payload, capability }) {
    const { worker } = payload ?? {}
    if (!isText(worker, 40)) {
      const first = ['dead/', 'leased/', 'ready/'].flatMap((prefix) =>
        jobs.list({ prefix, limit: JOBS_SHOWN })
      )
      const { added, done, waiting } = this
      return {
        jobs: first.map(({ value }) => value),
        open: added - done,
        done,
        waiting: waiting.length
      }
    }
    const job = this.take(worker)
    if (job === undefined && capability !== undefined) {
      this.waiting = this.waiting.filter(
        (one) => comet.isWaiting(one.capability) && one.worker !== worker
      )
      if (this.waiting.length < WORKERS) this.waiting.push({ worker, capability })
    }
    return job
  },

  onUpdate(incoming) {
    const { add, done } = incoming ?? {}
    if (isText(done, 40)) {
      const key = keys.get(done)
      if (key === undefined) return null
      release(key)
      keys.delete(done)
      if (++this.done === this.added) comet.clearTimer('late')
      return this
    }
    const list = (Array.isArray(add) ? add : [add]) as (Partial<Job> | null)[]
    if (list.length > JOBS_AT_ONCE) return null
    for (const job of list) {
      const { id, work } = job ?? {}
      if (!isText(id, 40) || !isText(work, 200)) return null
      if (keys.get(id) !== undefined) continue
      if (this.added - this.done >= JOBS) return null
      if (this.added === this.done) comet.setTimer('late', { every: LEASE_MS / 4 })
      store(`ready/${sortable(this.added++)}`, { id, work, worker: '', tries: 0, until: 0 })
    }
    this.serve()
    return this
  },

  onTimer() {
    this.serve()
  },

  /**
   * The job that the worker has already, because its answer was lost; or one whose lease has ended;
   * or the oldest.
   */
  take(worker) {
    const now = comet.getSystemTime()
    const id = held.get(worker)
    const own = id === undefined ? undefined : jobs.get(keys.get(id) as string)
    if (own !== undefined && own.until > now) return own
    const next =
      jobs.list({ prefix: 'leased/', end: `leased/${sortable(now + 1)}`, limit: 1 })[0] ??
      jobs.list({ prefix: 'ready/', limit: 1 })[0]
    if (next === undefined) return undefined
    release(next.key)
    const job = { ...next.value, worker, tries: next.value.tries + 1, until: now + LEASE_MS }
    store(`${job.tries < TRIES ? 'leased' : 'dead'}/${sortable(job.until)}/${job.id}`, job)
    held.put(worker, job.id)
    return job
  },

  /** Hands jobs to waiting workers. */
  serve() {
    this.waiting = this.waiting.filter(({ capability }) => comet.isWaiting(capability))
    for (const { worker, capability } of [...this.waiting]) {
      const job = this.take(worker)
      if (job === undefined) return
      comet.reply(capability, job)
      this.waiting.shift()
    }
  }
} satisfies ActiveObject<Queue, Payload, Incoming>

function store(key: string, job: Job): void {
  jobs.put(key, job)
  keys.put(job.id, key)
}

/** Removes a job from its place, and from its worker. */
function release(key: string): void {
  const { id, worker } = jobs.get(key) as Job
  jobs.delete(key)
  if (held.get(worker) === id) held.delete(worker)
}

function sortable(number: number): string {
  return String(number).padStart(14, '0')
}

function isText(thing: unknown, most: number): thing is string {
  return typeof thing === 'string' && thing !== '' && thing.length <= most
}
