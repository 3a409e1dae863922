// Real nodes: the disk of one in three hangs, and then crawls. The others serve every key
// meanwhile, and name the cause.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@halley/basics'
import type { HealthView } from 'halley'
import { until } from '../../support/wait.ts'
import { Cluster } from './cluster.ts'
import { put, slowDiskFaults } from './slow-disk-faults.ts'

const NAMES = ['n0', 'n1', 'n2']

test('a node whose disk hangs steps aside, says why, and returns by itself', {
  skip: process.platform !== 'linux' && 'this machine has no /proc'
}, async (t) => {
  const flags = ['--groups', '3']
  const cluster = await Cluster.start({
    names: NAMES,
    placement: 'ring',
    seed: '1',
    flags,
    hasSlowDisks: true
  })
  t.after(() => cluster.close())
  const read = async (node: string, path: string) =>
    (await fetch(`${cluster.http(node)}${path}`)).text()
  const problemOf = async (node: string, kind: string, path = '/v1/status') =>
    (JSON.parse(await read(node, path)) as HealthView).problems?.find(
      (problem) => problem.kind === kind
    )
  await until(() => put(cluster, 'n0', 'ordered/first', { value: 1 }))
  await cluster.healthy()

  const [hungDisk] = slowDiskFaults('objects', 'ordered')
  const { out, heal } = await hungDisk.strike(cluster, createPrng('1'))
  const sick = out[0] as string
  const healthy = NAMES.find((name) => name !== sick) as string
  const write = put(cluster, sick, 'objects/late', { value: 1 })
  const own = await until(() => problemOf(sick, 'disk-hangs'))
  const seen = await until(() => problemOf(healthy, 'disk-hangs', '/v1/health'))
  assert.deepEqual([seen.nodes, seen.effects], [own.nodes, ['stop-unsafe']])
  assert.equal(await problemOf(healthy, 'node-down', '/v1/health'), undefined)
  await until(async () => /disk of this node hangs/.test(await read(sick, '/readyz')))
  assert.match(await read(sick, '/metrics'), /^halley_stalled\S* 1$/m)
  t.diagnostic(String(await heal()))
  await write
  assert.deepEqual(cluster.faults, [])
  for (const node of NAMES)
    await until(async () => (await problemOf(node, 'disk-hangs')) === undefined)

  cluster.setDiskDelay(sick, 600)
  await until(async () => {
    await put(cluster, sick, `objects/slow-${performance.now()}`, { value: 1 })
    return problemOf(healthy, 'disk-slow')
  })
})
