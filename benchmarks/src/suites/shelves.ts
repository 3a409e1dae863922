// What the suites about rows measure: three programs, `halley start`, with a class whose instances fill up with rows. They are asked through
// halley-dht/client.
import { createClient } from '../../../packages/interfaces/client/src/index.ts'
import { Cluster } from '../../../test/force/cluster.ts'
import { classCode } from '../../../test/support/class-code.ts'
import { eventually } from '../../../test/support/wait.ts'

export const NAMES = ['a', 'b', 'c']

const SHELF = `export default class Shelf {
  length = 0
  add(rows, bytes, isScattered) {
    const text = 'x'.repeat(bytes)
    for (let added = 0; added < rows; added++) {
      const near = isScattered ? Math.ceil(Math.random() * this.length) : this.length
      comet.rows.put(String(near).padStart(9, '0') + '.' + this.length++, text)
    }
  }
  size() { return [this.length, comet.rows.count()] }
}`

interface Shelf {
  add(rows: number, bytes: number, isScattered: boolean): void
  size(): [number, number]
}

export interface Shelves extends AsyncDisposable {
  readonly cluster: Cluster
  pids(): number[]
  ask<T>(path: string, request?: RequestInit): Promise<T>
  add(id: string, ...args: Parameters<Shelf['add']>): Promise<void>
  /** Rejects if the instance has fewer rows than it has added. */
  check(id: string): Promise<void>
}

export async function startShelves(): Promise<Shelves> {
  const cluster = await Cluster.start({ names: NAMES, placement: 'xor', seed: 'rows' })
  const client = createClient({
    nodes: ['a', 'b'].map((name) => cluster.http(name) as string),
    timeoutMs: 60_000
  })
  const shelves: Shelves = {
    cluster,
    pids: () => NAMES.map((name) => cluster.pid(name) as number),
    async ask<T>(path: string, request?: RequestInit) {
      const answer = await fetch(cluster.http('a') + path, request)
      if (!answer.ok) throw new Error(`${path}: ${await answer.text()}`)
      return (await answer.json()) as T
    },
    add: (id, ...args) => eventually(() => client.object<Shelf>('shelf', id).add(...args)),
    async check(id) {
      const [length, rows] = await eventually(() => client.object<Shelf>('shelf', id).size())
      if (length !== rows) throw new Error(`the object has added ${length} rows, and holds ${rows}`)
    },
    async [Symbol.asyncDispose]() {
      client.close()
      await cluster.close()
    }
  }
  try {
    const [headers, body] = [{ 'content-type': 'text/javascript' }, await classCode(SHELF)]
    await eventually(() => shelves.ask('/v1/classes/shelf', { method: 'PUT', headers, body }))
    return shelves
  } catch (error) {
    await shelves[Symbol.asyncDispose]()
    throw error
  }
}
