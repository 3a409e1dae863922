// Tests how a node decides which cluster it belongs to: by the cluster's name, its secret, and the
// id that the data folder remembers.
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, before, test } from 'node:test'
import {
  type CreateNodeOptions,
  createNode,
  type HalleyNode
} from '../../../packages/interfaces/library/src/index.ts'
import { until } from '../../support/wait.ts'

let folder: string

before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'halley-cluster-'))
})

after(() => rm(folder, { recursive: true, force: true }))

const started: HalleyNode[] = []

async function start(options: CreateNodeOptions): Promise<HalleyNode> {
  const node = await createNode({ workers: 1, ...options })
  started.push(node)
  return node
}

afterEach(() => Promise.all(started.splice(0).map((node) => node.stop())))

test('a secret is the same, whichever editor has saved it', async () => {
  const first = await start({ cluster: 'production', secrets: ['öffne dich'] })
  // The same secret with a byte order mark, spaces, a decomposed "ö", and Windows line ends.
  const secrets = ['\ufeff  o\u0308ffne dich\r\n\r\n']
  const second = await start({ cluster: ' production ', secrets, bootstrap: first.addresses() })
  assert.equal(second.status().peers, 1)
  const { id, ...rest } = second.status().cluster ?? {}
  assert.equal(id, first.status().cluster?.id)
  assert.deepEqual(rest, { name: 'production', secret: 'required', withoutSecret: 0 })
})

test('a folder remembers its cluster, and a node that is refused serves no writes', async () => {
  const data = join(folder, 'a')
  const first = await start({ data })
  const { id } = first.status().cluster ?? {}
  assert.match(String(id), /^[0-9a-f]{16}$/)
  await start({ bootstrap: first.addresses() })
  await first.stop()
  const again = await start({ data })
  assert.equal(again.status().cluster?.id, id)

  const other = await start({})
  await start({ bootstrap: other.addresses() })
  const logged: string[] = []
  const alone = {
    n: 1,
    r: 1,
    w: 1,
    log: ({ message }: { message: string }) => void logged.push(message)
  }
  const stray = await start({ ...alone, placement: 'ring', bootstrap: other.addresses() })
  await assert.rejects(stray.put('key', { value: 1 }), { code: 'CLUSTER_MISMATCH' })
  await assert.rejects(stray.get('key'), { code: 'CLUSTER_MISMATCH' })
  assert.match(logged.join('\n'), /^refused the node .* placement xor, and this node ring 4096/)
})

test('what cannot be the name or the secret of a cluster is refused at the start', async () => {
  for (const options of [
    { cluster: ' ' },
    { cluster: 'two\nlines' },
    { secrets: ['\ufeff\r\n'] },
    { secretOptional: true }
  ])
    await assert.rejects(createNode(options), { code: 'CLUSTER_INVALID' })
})

test('a node that serves alone continues when nodes with another quorum join it', async () => {
  const alone = await start({ n: 1, r: 1, w: 1 })
  await alone.put('key', { value: 1 })
  for (const _ of [1, 2]) await start({ n: 3, r: 3, w: 3, bootstrap: alone.addresses() })
  await until(() => alone.status().peers >= 2)
  assert.equal(alone.status().cluster?.misfit, undefined)
})
