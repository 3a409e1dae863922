// Checks the table "Where to store what" in docs/start/concepts.md. Each way of storing is tried at
// a real gateway with every token that a web page may have, and the outcome must match the last
// column.
import '../../support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley-dht'
import { type Client, createClient, createUser } from 'halley-dht/client'
import { classCode } from '../../support/class-code.ts'
import { temporaryFolder } from '../../support/folder.ts'
import { pageOf } from './blocks.ts'

const SOURCES = {
  cart: 'export default class Cart { items = 0; add() { this.items++ } }',
  chat: `import { comet } from 'halley-dht/object'
    export default class Chat { add() { comet.rows.put('first', 'hello') } }`,
  tags: `import { crdt } from 'halley-dht/object'
    export default class Tags { tags = crdt.set(); add() { this.tags.add('new') } }`,
  order: `export default async function order() {}
    export const allow = () => true`
}

/** The scopes of pages, as the table writes them and as a tokens file does. */
const PAGE_SCOPES = {
  'call:CLASS': 'call:cart,chat,tags',
  'call:WORKFLOW': 'call:order',
  owned: 'owned'
}

const OBJECT = 'export default { onGet: () => 1 }'
const user = await createUser()

type Request = (client: Client) => Promise<unknown>

function add(className: string): Request {
  return (client) => client.object<{ add(): void }>(className, 'a').add()
}

/** Requests for each way of storing, by the text of its link in the table. */
const WAYS: Record<string, readonly Request[]> = {
  class: [add('cart')],
  rows: [add('chat')],
  'always-writable class': [add('tags')],
  workflow: [(client) => client.workflow('order', crypto.randomUUID()).start()],
  'owned key': [
    (client) => client.owned.put(`${user.id}/profile`, 1),
    (client) => client.owned.get(`${user.id}/profile`)
  ],
  'plain value': [(client) => client.set('value', 1), (client) => client.get('value')],
  'single object': [
    (client) => client.put('object', { code: OBJECT }),
    (client) => client.get('object')
  ],
  'ordered value or single object': [
    (client) => client.ordered.set('value', 1),
    (client) => client.ordered.put('object', { code: OBJECT }),
    (client) => client.ordered.get('object')
  ]
}

/** The last cell of each row, by the text of the link in its middle cell. */
function cellsOfTable(): Map<string, string> {
  const { text } = pageOf('docs/start/concepts.md')
  const rows = text.matchAll(/^\|[^|]+\|[^|[]*\[(?<way>[^\]]+)\][^|]*\| (?<cell>.+) \|$/gm)
  return new Map(rows.map(({ groups }) => [groups!.way!, groups!.cell!]))
}

async function isAdmitted(request: Request, client: Client): Promise<boolean> {
  try {
    await request(client)
    return true
  } catch (error) {
    if ((error as { code?: string }).code === 'RIGHT_MISSING') return false
    throw error
  }
}

test('the table says which ways of storing a web page can reach', async (t) => {
  const cells = cellsOfTable()
  assert.deepEqual([...cells.keys()], Object.keys(WAYS))

  // Each token is the name of its scope.
  const tokens = join(temporaryFolder(t), 'tokens')
  const lines = Object.entries(PAGE_SCOPES).map(([name, scope]) => `${scope} ${name}`)
  writeFileSync(tokens, [...lines, 'write write'].join('\n'))

  await using stack = new AsyncDisposableStack()
  const tuning = {
    orderedGroups: 2,
    replicaTimeoutMs: 30_000,
    coordinatorTimeoutMs: 60_000,
    requestTimeoutMs: 120_000
  }
  const node = await createNode({ n: 1, r: 1, w: 1, workers: 1, tuning })
  stack.defer(() => node.stop())
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0, tokens })
  stack.defer(() => gateway.stop())
  for (const [name, source] of Object.entries(SOURCES))
    await node.classes.deploy(name, { code: await classCode(source) })

  function connect(token: string): Client {
    const client = createClient({ nodes: [gateway.url], token, user, timeoutMs: 120_000 })
    return stack.adopt(client, () => client.close())
  }
  const program = connect('write')
  const pages = Object.keys(PAGE_SCOPES).map((scope) => ({ scope, client: connect(scope) }))

  for (const [way, requests] of Object.entries(WAYS))
    for (const request of requests) {
      await request(program)
      const scopes: string[] = []
      for (const { scope, client } of pages)
        if (await isAdmitted(request, client)) scopes.push(scope)

      const cell = cells.get(way)!
      const named = [...cell.matchAll(/`([^`]+)`/g)].map(([, scope]) => scope)
      assert.deepEqual(named, scopes, way)
      assert.match(cell, scopes.length > 0 ? /^Yes\b/ : /^No$/, way)
    }
})
