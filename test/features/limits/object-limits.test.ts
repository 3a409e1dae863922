// Operators can raise the limits of objects. What was accepted stays usable at nodes with lower
// limits.
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { CODE_BYTES, HIGHEST_OBJECT_LIMITS, OBJECT_LIMITS } from '@halley/model'
import { createSandbox } from '@halley/sandbox'
import {
  type CreateNodeOptions,
  createNode,
  type HalleyNode
} from '../../../packages/interfaces/library/src/index.ts'
import { createCluster } from '../../support/memory-cluster.ts'

const CODE = `export default {
  source: 'public',
  text: '',
  onUpdate({ size, rounds = 0 }) {
    while (rounds-- > 0);
    if (size >= 1_000_000) local.copy = 'y'.repeat(1000).repeat(1000)
    this.text = size <= this.text.length ? this.text.slice(0, size) : this.text.padEnd(size, this.text || 'x'.repeat(1000))
  },
  onGet() { return this.text }
}`

const padded = (code: string, bytes: number): string => `${code}//`.padEnd(bytes, '.')
const lengthAt = async (node: Pick<HalleyNode, 'get'>): Promise<number> =>
  ((await node.get('k')).value as string).length

test('what raised limits accepted can be read, shrunk and given new code after they are lowered, also through other nodes', async (t) => {
  const data = await mkdtemp(join(tmpdir(), 'halley-limits-'))
  const nodes: HalleyNode[] = []
  t.after(async () => {
    for (const node of nodes) await node.stop()
    await rm(data, { recursive: true, force: true })
  })
  const start = async (options: CreateNodeOptions): Promise<HalleyNode> => {
    const tuning = {
      objectCpuMs: 60_000,
      ownerCpuMs: 60_000,
      handlerPercent: 6_400,
      requestTimeoutMs: 120_000
    }
    nodes.push(await createNode({ n: 2, r: 1, w: 1, tuning, ...options }))
    return nodes.at(-1) as HalleyNode
  }
  const large = padded(CODE, HIGHEST_OBJECT_LIMITS.codeBytes)
  const raised = await start({ data, limits: HIGHEST_OBJECT_LIMITS })
  await assert.rejects(raised.put('k', { code: `${large}.` }), { code: 'CODE_TOO_LARGE' })
  await raised.put('k', { code: large })
  await raised.put('k', { value: { size: 1_000_000, rounds: 200_000 }, update: true })
  await assert.rejects(raised.put('k', { value: { size: 1_048_576 }, update: true }), {
    code: 'STATE_TOO_LARGE'
  })
  assert.deepEqual((await raised.inspect('k')).limits, HIGHEST_OBJECT_LIMITS)
  await raised.stop()

  const lowered = await start({ data, limits: { codeBytes: CODE_BYTES } })
  assert.equal(await lengthAt(lowered), 1_000_000)
  assert.equal((await lowered.source('k'))[0]?.source, large)
  await assert.rejects(lowered.put('k', { value: { size: 1_000_001 }, update: true }), {
    code: 'STATE_TOO_LARGE'
  })
  await assert.rejects(lowered.put('k', { value: { size: 0, rounds: 200_000 }, update: true }), {
    code: 'INSTRUCTIONS_EXCEEDED'
  })
  await assert.rejects(lowered.put('other', { code: large }), { code: 'CODE_TOO_LARGE' })
  await lowered.put('k', { value: { size: 500_000 }, update: true })
  await lowered.deploy('k', { code: CODE })

  const joined = await start({ bootstrap: lowered.addresses(), limits: { stateBytes: 1_000 } })
  await lowered.put('k', { value: { size: 400_000 }, update: true, n: 2, r: 2, w: 2 })
  assert.equal(await lengthAt(joined), 400_000)
})

test('the coordinator applies its own limits, whatever the node that was asked allows', async () => {
  const sandbox = await createSandbox({ workers: 0 })
  await using cluster = createCluster(3, sandbox, {
    limits: { ...OBJECT_LIMITS, codeBytes: 1_000, stateBytes: 1_000 }
  })
  const { client } = cluster.member(0)
  await assert.rejects(client.deploy('k', { code: padded(CODE, 1_001) }), {
    code: 'CODE_TOO_LARGE'
  })
  await assert.rejects(client.put('k', { code: CODE, value: { text: 'x'.repeat(1_000) } }), {
    code: 'VALUE_TOO_LARGE'
  })
  await client.put('k', { code: padded(CODE, 1_000) })
  await assert.rejects(client.put('k', { value: 'x'.repeat(1_000), update: true }), {
    code: 'VALUE_TOO_LARGE'
  })
  await sandbox.close()
})

test('limits that nodes cannot keep are refused at the start', async () => {
  for (const limits of [
    { stateBytes: 1_048_577 },
    { instructions: 0 },
    { codeBytes: 1.5 },
    { steps: 1 }
  ])
    await assert.rejects(createNode({ limits } as CreateNodeOptions), { code: 'TUNING_INVALID' })
})
