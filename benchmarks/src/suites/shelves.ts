// The setup of the suites `rows` and `replacement`: three nodes behind proxies, with a class whose
// instances fill up with rows.

import { type Client, createClient } from '../../../packages/interfaces/client/src/index.ts'
import { classCode } from '../../../test/support/class-code.ts'
import { eventually } from '../../../test/support/wait.ts'
import { deploy, startProxied } from '../nodes.ts'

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

/**
 * Starts the nodes, and deploys the class.
 * @param asked for each client, the nodes that it knows. The clients take turns.
 */
export async function startShelves(...asked: (readonly string[])[]) {
  await using starting = new AsyncDisposableStack()
  const cluster = starting.use(await startProxied('rows'))
  await deploy(cluster.url('a'), 'shelf', await classCode(SHELF))
  const clients = asked.map((names) =>
    starting.adopt(createClient({ nodes: names.map(cluster.url), timeoutMs: 60_000 }), (one) =>
      one.close()
    )
  )
  let turn = 0
  const shelf = (id: string) =>
    (clients[turn++ % clients.length] as Client).object<Shelf>('shelf', id)
  const opened = starting.move()
  return {
    cluster,
    add: (id: string, ...args: Parameters<Shelf['add']>) =>
      eventually(() => shelf(id).add(...args)),
    /** Rejects if the instance has fewer rows than it has added. */
    async check(id: string) {
      const [length, rows] = await eventually(() => shelf(id).size())
      if (length !== rows) throw new Error(`the object has added ${length} rows, and holds ${rows}`)
    },
    [Symbol.asyncDispose]: () => opened.disposeAsync()
  }
}
