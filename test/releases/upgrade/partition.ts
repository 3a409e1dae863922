// A partition of a cluster that has nodes of two releases. Besides the usual load, which reaches
// both sides, each side changes the same objects. The results must hold once the sides have met.
import assert from 'node:assert/strict'
import { type Answer, type Asked, type Clients, EVERYWHERE } from './clients.ts'
import { COUNTER, WHOLE_NETWORK } from './load.ts'
import type { Network, Sides } from './network.ts'
import type { Pace } from './pace.ts'

/** What one side does during the partition. @param url one of its nodes */
type Write = (url: string, side: number) => Promise<unknown>

/** Creates an object, and returns what each side does to it. Side `active` is the one that acts. */
type Case = (clients: Clients, key: string, active: number) => Promise<Write>

async function answered(clients: Clients, asked: Asked, url?: string): Promise<Answer> {
  const answer = await clients.ask(asked, url)
  const failures = [...clients.remarks].join('; ')
  assert.ok(answer !== undefined, `no answer to ${asked.method} ${asked.path}; so far: ${failures}`)
  return answer
}

/** Creates an object at all nodes. Returns the context of a get, which covers a retried put too. */
async function create(clients: Clients, path: string, body: object): Promise<string | undefined> {
  // The condition keeps an attempt that has timed out from adding a version later.
  const put = { method: 'PUT', path: `${path}?ifNoneMatch=*`, fine: [412] } as const
  await answered(clients, { ...put, body: { ...body, ...EVERYWHERE } })
  for (const url of clients.urls)
    await answered(clients, { method: 'GET', path: `${path}?ownCopy=true` }, url)
  return (await answered(clients, { method: 'GET', path })).context
}

const CASES: Readonly<Record<string, Case>> = {
  /** Both sides replace a value, and both new values stay. */
  async overwritten(clients, path) {
    const context = await create(clients, path, { value: 'first' })
    return async (url, side) => {
      await answered(clients, { method: 'PUT', path, body: { value: side }, context }, url)
      clients.promise(
        path,
        `value ${side}`,
        (seen) => seen.includes(side) && !seen.includes('first')
      )
    }
  },

  /** The other side's copies do not bring a deleted value back. */
  async deleted(clients, path, active) {
    const context = await create(clients, path, { value: 'first' })
    return async (url, side) => {
      if (side !== active) return
      await answered(clients, { method: 'DELETE', path, context, fine: [404] }, url)
      clients.promise(path, 'the deletion', (seen) => seen.length === 0)
    }
  },

  /** Nor do they bring back a value whose successor has expired. */
  async expired(clients, path, active) {
    const context = await create(clients, path, { value: 'first' })
    return async (url, side) => {
      if (side !== active) return
      await answered(clients, { method: 'PUT', path, body: { value: 0, ttl: '1s' }, context }, url)
      clients.promise(path, 'its end', (seen) => seen.length === 0)
    }
  },

  /** A write survives the other side's deletion. */
  async contested(clients, path, active) {
    const context = await create(clients, path, { value: 'first' })
    return async (url, side) => {
      if (side === active)
        return answered(clients, { method: 'DELETE', path, context, fine: [404, 409] }, url)
      await answered(clients, { method: 'PUT', path, body: { value: side }, context }, url)
      return clients.promise(
        path,
        'the write',
        (seen) => seen.length > 0 && seen.every((one) => one === side)
      )
    }
  },

  /** A lasting write survives the expiry of the other side's write. */
  async renewed(clients, path, active) {
    const context = await create(clients, path, { value: 'first', ttl: '1h' })
    return async (url, side) => {
      const body = { value: side, ttl: side === active ? '8h' : '1s' }
      await answered(clients, { method: 'PUT', path, body, context }, url)
      clients.promise(path, `value ${side}`, (seen) => seen.includes(side) === (side === active))
    }
  },

  /** An onMerge combines both sides into one version. */
  async merged(clients, key) {
    await create(clients, key, { code: COUNTER })
    return async (url, side) => {
      const payload = encodeURIComponent(JSON.stringify({ name: side, count: 1 }))
      await answered(clients, { method: 'GET', path: `${key}?payload=${payload}` }, url)
      clients.promise(
        key,
        `the count of side ${side}`,
        ([counts, ...others]) => others.length === 0 && Object.hasOwn(counts ?? {}, side)
      )
    }
  }
}

/** @param more further writes that each side makes */
export async function partition(
  network: Network,
  clients: Clients,
  pace: Pace,
  sides: Sides,
  more: readonly Write[]
): Promise<void> {
  const writes = await Promise.all(
    Object.entries(CASES).flatMap(([name, prepare]) =>
      [0, 1].map((active) => prepare(clients, `${name}-${sides[0].join('')}-${active}`, active))
    )
  )
  const writeAt = (names: readonly string[], side: number) =>
    [...writes, ...more].map((write, at) =>
      write(network.urlOf(names[at % names.length] as string), side)
    )
  await navigator.locks.request(WHOLE_NETWORK, () => {
    // The network splits with requests in flight.
    pace.hurry()
    return network.split(sides, () => Promise.all(sides.flatMap(writeAt)))
  })
}
