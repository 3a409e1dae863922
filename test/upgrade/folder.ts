// Tests data compatibility: two versions take turns opening a single node's folder, and each must read everything that the other wrote. The
// node runs alone, because in a network other replicas would mask a lost copy.
import { isDeepStrictEqual } from 'node:util'
import type { Processes, Started } from '../force/processes.ts'
import { padded, prepareFolder } from './released.ts'

/** What another test does with the node in the first three rounds. The node is killed between them. */
export type Turns = readonly ((node: Started) => Promise<void>)[]

/** An object with state, local state and pending timers. */
const ACTIVE = `export default {
  sum: 0,
  onPut() {
    comet.setTimer('once', { after: '20d' })
    comet.setTimer('often', { every: '30d', on: 'replica' })
  },
  onGet({ payload }) {
    if (payload) local.seen = this.sum += payload
    return { sum: this.sum, seen: local.seen }
  }
}`

/** The initial writes: one of each kind of thing that a node stores. */
const WRITES: readonly (readonly [method: string, path: string, body?: object])[] = [
  ['PUT', 'text', { value: 'Öl' }],
  ['PUT', 'nested', { value: { list: [1, -0.5, null, { deep: true }], bytes: { $bytes: 'aGk=' } } }],
  ['PUT', 'big', { value: { $bigint: '123456789012345678901234567890' } }],
  ['PUT', 'long', { value: 'x'.repeat(100_000) }],
  ['PUT', 'lasting', { value: 1, ttl: '8h' }],
  ['PUT', 'concurrent', { value: 'one' }],
  ['PUT', 'concurrent', { value: 'other' }],
  ['PUT', 'deleted', { value: 'gone' }],
  ['DELETE', 'deleted'],
  ['PUT', 'active', { code: padded(ACTIVE) }],
  ['GET', 'active?payload=7']
]

/**
 * @param versions the launchers of two versions, by name
 * @returns the objects that were not read back as written
 */
export async function exchangeFolder(
  processes: Processes,
  placement: string,
  versions: readonly (readonly [name: string, launcher: string])[],
  further: readonly Turns[]
): Promise<string[]> {
  const flags = ['--placement', placement, '--n', '1', '--r', '1', '--w', '1']
  const written = new Map<string, unknown>()
  const faults: string[] = []
  // Each reads what the other one wrote before it was killed, and before it was stopped.
  for (const [round, [version, launcher]] of [...versions, ...versions, ...versions].entries()) {
    await prepareFolder(processes, `${placement}-alone`, launcher)
    const node = await processes.start(`${placement}-alone`, [], flags, { launcher })
    for (const [key, before] of written) {
      const found = await read(node, key)
      if (!isDeepStrictEqual(found, before))
        faults.push(`${version} reads ${key} as ${shown(found)}, and it was written as ${shown(before)}`)
    }
    for (const [method, path, body] of WRITES) await ask(node, method, `${round}-${path}`, body)
    for (const [, path] of WRITES) {
      const key = `${round}-${path.replace(/\?.*/, '')}`
      written.set(key, await read(node, key))
    }
    for (const turns of further) await turns[round]?.(node)
    if (round < versions.length) await processes.kill(node)
    else await processes.stop(node)
  }
  return faults
}

async function ask(node: Started, method: string, path: string, body?: object): Promise<unknown> {
  const answer = await fetch(`${node.http}/v1/objects/${path}`, {
    method,
    ...(body === undefined
      ? {}
      : { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) })
  })
  const told = await answer.json()
  if (answer.status >= 400 && answer.status !== 404)
    throw new Error(`${method} ${path} was answered ${answer.status}: ${JSON.stringify(told)}`)
  return told
}

/** Everything that a client can learn about the object. */
async function read(node: Started, key: string): Promise<unknown> {
  const { value, siblings, version } = (await ask(node, 'GET', key)) as Record<string, unknown>
  const { versions } = (await ask(node, 'GET', `${key}/inspect`)) as Record<string, unknown>
  return { value, siblings, version, versions }
}

function shown(found: unknown): string {
  return JSON.stringify(found).slice(0, 1_000)
}
