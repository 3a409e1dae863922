// The nodes of the suite `rooms`: `halley start` with tokens and default limits, and the classes that the suite joins.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Client, createClient } from '@halley/client'
import { Processes, type Started } from '../../../test/force/processes.ts'
import { classCode } from '../../../test/support/class-code.ts'
import { eventually, LIMIT_MS, until } from '../../../test/support/wait.ts'

const Y_DOCUMENT = join(import.meta.dirname, '../../../packages/interfaces/client/src/yjs/document.ts')

const CLASSES = {
  cursors: "import { Room } from 'halley-dht/object'\nexport default class extends Room {}",
  stadium: `import { Room } from 'halley-dht/object'
    export default class extends Room {
      static roomOptions = { presence: false }
      score = 0
      goal() { this.room.broadcast('score', ++this.score) }
    }`,
  text: `import { YDocument } from ${JSON.stringify(Y_DOCUMENT)}\nexport default class extends YDocument {}`
}

export class Cluster implements AsyncDisposable {
  readonly nodes: Started[] = []
  readonly #cleanups = new AsyncDisposableStack()

  static async start(count: number): Promise<Cluster> {
    const cluster = new Cluster()
    try {
      await cluster.#start(count)
      return cluster
    } catch (error) {
      await cluster[Symbol.asyncDispose]()
      throw error
    }
  }

  get pids(): number[] {
    return this.nodes.map(({ process }) => process.pid as number)
  }

  /** A client of one node. @param at wraps around */
  connect(at: number, token: 'visitor' | 'operator'): Client {
    const nodes = (this.nodes[at % this.nodes.length] as Started).http
    return this.#cleanups.adopt(createClient({ nodes, token, timeoutMs: LIMIT_MS }), (client) =>
      client.close()
    )
  }

  /** Returns the body of the answer. @throws Error unless it is a success */
  async ask({ http }: Started, method: string, path: string, code?: string): Promise<string> {
    const headers = { authorization: 'Bearer operator', ...(code && { 'content-type': 'text/javascript' }) }
    const answer = await fetch(http + path, { method, headers, body: code ?? null })
    if (!answer.ok) throw new Error(await answer.text())
    return answer.text()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cleanups.disposeAsync()
  }

  async #start(count: number): Promise<void> {
    const { nodes } = this
    const folder = await mkdtemp(join(tmpdir(), 'halley-rooms-'))
    this.#cleanups.defer(() => rm(folder, { recursive: true }))
    const processes = this.#cleanups.adopt(await Processes.create(), (all) => all.close())
    const tokens = join(folder, 'tokens')
    await writeFile(tokens, `operate operator\ncall:${Object.keys(CLASSES)} visitor\n`)
    const flags = ['--tokens', tokens, ...(count === 1 ? ['--n', '1', '--r', '1', '--w', '1'] : [])]
    while (nodes.length < count)
      nodes.push(
        await processes.start(`n${nodes.length}`, nodes[0]?.addresses, flags, { hasAllWorkers: true })
      )
    for (const node of nodes)
      await until(async () => JSON.parse(await this.ask(node, 'GET', '/v1/status')).peers === count - 1)
    for (const [name, source] of Object.entries(CLASSES)) {
      const code = await classCode(source)
      await eventually(() => this.ask(nodes[0] as Started, 'PUT', `/v1/classes/${name}`, code))
    }
  }
}
