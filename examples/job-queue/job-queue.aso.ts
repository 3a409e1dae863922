// A job queue, as an ordered object. A worker takes a job with a get, which may wait for one, and reports it with a put when it is done. If
// that does not happen within a minute, another worker gets the job.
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
  /** The oldest first. */
  jobs: Job[]
  /** How many jobs were done. */
  done: number
  waiting: Waiting[]
  take(worker: string): Job | undefined
  serve(): void
}

/** `{ worker: 'w1' }`: a job for this worker. Otherwise the get only looks. */
type Payload = { worker?: unknown } | null

/** `{ add: { id, work } }` or `{ done: id }` */
type Incoming = { add?: { id?: unknown; work?: unknown } | null; done?: unknown } | null

const LEASE_MS = 60_000
const TRIES = 5
const JOBS = 50
const WORKERS = 20

export default {
  jobs: [],
  done: 0,
  waiting: [],

  onPut() {
    comet.clearTimer('tick') // the queue has a timer only while it has jobs
  },

  onGet({ payload, capability, watching }) {
    const { worker } = payload ?? {}
    // A watcher only looks: a job that it took would not be marked as taken.
    if (watching || !isText(worker, 40))
      return { jobs: this.jobs, done: this.done, waiting: this.waiting.length }
    const job = this.take(worker)
    if (job === undefined && capability !== undefined) {
      this.waiting = this.waiting.filter((one) => comet.isWaiting(one.capability) && one.worker !== worker)
      if (this.waiting.length < WORKERS) this.waiting.push({ worker, capability })
    }
    return job
  },

  onUpdate(incoming) {
    const { add, done } = incoming ?? {}
    if (isText(done, 40)) {
      if (!this.jobs.some(({ id }) => id === done)) return null
      this.done++
      this.jobs = this.jobs.filter(({ id }) => id !== done)
      if (this.jobs.length === 0) comet.clearTimer('late')
      return this
    }
    const { id, work } = add ?? {}
    if (!isText(id, 40) || !isText(work, 200)) return null
    if (this.jobs.some((job) => job.id === id)) return this
    if (this.jobs.length >= JOBS) return null
    if (this.jobs.length === 0) comet.setTimer('late', { every: LEASE_MS / 4 })
    this.jobs.push({ id, work, worker: '', tries: 0, until: 0 })
    this.serve()
    return this
  },

  onTimer() {
    this.serve()
  },

  /** The job that the worker has already, because its answer was lost, or the next one. */
  take(worker) {
    const now = comet.getSystemTime()
    const own = this.jobs.find((job) => job.worker === worker && job.until > now)
    const job = own ?? this.jobs.find(({ tries, until }) => until <= now && tries < TRIES)
    if (job === undefined || job === own) return job
    return Object.assign(job, { worker, tries: job.tries + 1, until: now + LEASE_MS })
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
  },

  onDelete() {
    return false
  }
} satisfies ActiveObject<Queue, Payload, Incoming>

function isText(thing: unknown, most: number): thing is string {
  return typeof thing === 'string' && thing !== '' && thing.length <= most
}
